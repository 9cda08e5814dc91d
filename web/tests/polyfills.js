// Browser APIs that Node.js 18 lacks.

import { File } from "node:buffer"
import { webcrypto } from "node:crypto"

globalThis.crypto ??= webcrypto
globalThis.File ??= File
