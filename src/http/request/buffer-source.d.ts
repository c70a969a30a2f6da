/** The declarations of structured-headers name this type of the DOM, which those of Node.js lack. */
type BufferSource = ArrayBufferView | ArrayBuffer
