import { createServer } from 'node:http'
import { operatorConsole } from 'effectively-once/console'
import { once, port, printAddress, staffOf } from './shop.ts'

// #region mount
const operations = operatorConsole(once, {
  authorize(request) {
    const user = staffOf(request.headers.cookie)
    return user && { name: user.email, role: user.isAdmin ? 'operator' : 'viewer' }
  },
})
const server = createServer((request, response) => {
  if (request.url?.startsWith('/operations')) operations(request, response)
  else response.writeHead(404).end()
})
// #endregion

server.listen(port, '127.0.0.1', () => printAddress(server.address()))
