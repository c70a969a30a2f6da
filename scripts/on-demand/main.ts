/** `npm run install:all`: installs every folder that is otherwise installed at its first use. */
import { installOnDemand, ON_DEMAND } from './install.ts'

const folders = Object.values(ON_DEMAND)
for (const folder of folders) await installOnDemand(folder)
console.log(`installed: ${folders.join(', ')}`)
