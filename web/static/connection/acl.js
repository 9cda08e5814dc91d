// Helpers that carry ACLs along when znodes are copied or recreated. A znode that is created without an ACL is open to
// everyone, so every operation that copies data must either pass on the ACL or tell the user that it cannot.

/** Reports whether an ACL is the default, which grants everything to everyone. @param {Acl} acl */
export const isOpen = (acl) => acl.length === 1 && acl[0].scheme === "world" && acl[0].perms.length === 5

/** Reports whether the server replaced the password hashes in an ACL with x, as it does for callers without admin
 * permission. Such an ACL cannot be set on another znode.
 * @param {Acl | undefined} acl */
export const isMasked = (acl) => !!acl?.some((e) => e.scheme === "digest" && e.id.endsWith(":x"))

/** Reports whether two ACLs are equal or one of them is unknown. A masked hash matches any hash of the same user.
 * @param {Acl | undefined} a @param {Acl | undefined} b */
export function sameAcl(a, b) {
  if (!a || !b) return true
  return a.length === b.length && a.every((x, i) => {
    const y = b[i]
    const [[userX, hashX], [userY, hashY]] = [x, y].map((e) => e.id.split(":"))
    const masked = x.scheme === "digest" && y.scheme === "digest" && userX === userY && (hashX === "x" || hashY === "x")
    return x.perms === y.perms && (masked || (x.scheme === y.scheme && x.id === y.id))
  })
}

/** Returns the ACL for recreating a deleted znode, or undefined for the open one. If its ACL is unknown or masked, asks
 * whether to create an open znode instead, and returns null if the user declines.
 * @param {Acl | undefined} acl */
export function aclForRecreate(acl) {
  if (acl && !isMasked(acl)) return isOpen(acl) ? undefined : acl
  const reason = acl ? "you had no admin permission on it" : "it could not be read in time"
  return confirm(`The ACL of the deleted znode cannot be restored, because ${reason}. Everyone will be able to read and change the new znode, unless a policy covers it.\n\nCreate it anyway?`) ? undefined : null
}

/** Finds what the server withheld from a subtree that is passed to add() line by line: znodes that the caller may not
 * read, and masked ACLs. The server reports both in HTTP trailers, which browsers do not expose. */
export class Withheld {
  constructor() {
    this.lines = 0
    this.children = 0 // the sum of num_children of all lines
    this.maskedPath = "" // the first znode with a masked ACL
  }

  /** @param {TreeLine[]} lines a whole subtree */
  static of(lines) {
    const withheld = new Withheld()
    for (const line of lines) withheld.add(line)
    return withheld
  }

  /** @param {TreeLine} line */
  add(line) {
    this.lines++
    this.children += line.stat?.num_children || 0
    if (!this.maskedPath && isMasked(line.acl)) this.maskedPath = line.path
  }

  /** The number of omitted znodes, not counting their descendants. Every line but the first is some line's child. */
  get unreadable() {
    return Math.max(0, this.children - (this.lines - 1))
  }
}
