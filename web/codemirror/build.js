// Builds codemirror.js from the packages in package-lock.json: npm ci && node build.js. The build is reproducible, and
// node build.js --check verifies that the file is up to date.
import { build } from "esbuild"
import { readFileSync, writeFileSync } from "node:fs"
import { fileURLToPath } from "node:url"

const here = fileURLToPath(new URL(".", import.meta.url))
process.chdir(here)

/** The UI's Content Security Policy forbids the <style> element that CodeMirror adds to a document. This plugin makes
 * it use the constructed style sheet that it already uses in shadow roots. */
const sheets = {
  name: "sheets",
  setup: ({ onLoad }) => onLoad({ filter: /style-mod\.js$/ }, ({ path }) => {
    const parts = readFileSync(path, "utf8").split("!root.head && root.adoptedStyleSheets")
    if (parts.length !== 2) throw new Error(`${path} is not as it was: see what it does now, and change build.js`)
    return { contents: parts.join("root.adoptedStyleSheets") }
  }),
}

/** Returns the licence text that CodeMirror's packages share, with their copyright lines.
 * @param {string[]} files the bundled files */
function licence(files) {
  const packages = new Set(files.map((f) => /^node_modules\/(?:@[^/]+\/)?[^/]+/.exec(f)?.[0]).filter(Boolean))
  packages.delete("node_modules/yaml")
  const texts = [...packages].map((p) => readFileSync(`${p}/LICENSE`, "utf8").trim())
  const [rest, ...others] = new Set(texts.map((t) => t.replace(/^.*Copyright \(C\).*\n/m, "").replace(/^MIT License\s*/, "").replace(/\s+/g, " ").trim()))
  if (others.length) throw new Error(`not all packages have the same licence: ${others[0]}`)
  const names = new Set(texts.map((t) => /^.*Copyright \(C\).*$/m.exec(t)[0]))
  return [...names].sort().join("\n") + "\n\n" + rest.replace(/(.{1,118})(?: |$)/g, "$1\n")
}

const made = await build({ absWorkingDir: here, entryPoints: ["parts.js"], bundle: true, minify: true, format: "esm", target: "es2022", legalComments: "none", plugins: [sheets], write: false, metafile: true })
const yamlLicence = `The package yaml: ISC License\n\n${readFileSync("node_modules/yaml/LICENSE", "utf8")}`
const text = `/* CodeMirror, made by web/codemirror/build.js; not to be changed by hand.\n\nMIT License\n\n${licence(Object.keys(made.metafile.inputs))}\n${yamlLicence}*/\n${made.outputFiles[0].text}`
if (!process.argv.includes("--check")) writeFileSync("codemirror.js", text)
else if (readFileSync("codemirror.js", "utf8") !== text) {
  console.error("web/codemirror/codemirror.js is not what node build.js makes")
  process.exitCode = 1
}
