// What every browser has and Node.js 18 has not.

import { File } from "node:buffer"
import { webcrypto } from "node:crypto"

globalThis.crypto ??= webcrypto
globalThis.File ??= File
