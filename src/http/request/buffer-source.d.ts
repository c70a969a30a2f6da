/** The declarations of structured-headers name this type of the DOM, which those of Node.js 20 lack. */
type BufferSource = ArrayBufferView | ArrayBuffer
