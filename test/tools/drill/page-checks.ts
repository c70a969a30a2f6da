/** Expressions that run in the drill's page. Each returns the faults that it finds. */

/** Text that is too small, too pale for its background, or outside of the screen. */
export const UNREADABLE = `(() => {
  const channels = (colour) => colour.match(/[\\d.]+/g).map(Number)
  const luminance = (colour) => {
    const [r, g, b] = channels(colour).map((c) => c / 255).map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4))
    return 0.2126 * r + 0.7152 * g + 0.0722 * b
  }
  const behind = (element) => {
    const colour = getComputedStyle(element).backgroundColor
    return channels(colour)[3] === 0 ? behind(element.parentElement) : colour
  }
  const faults = new Set()
  if (document.documentElement.scrollWidth > innerWidth) faults.add('the page scrolls sideways')
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT)
  while (walker.nextNode()) {
    const { parentElement: element, data } = walker.currentNode
    if (data.trim() === '' || !element.checkVisibility() || element.closest('.sr')) continue
    const { fontSize, color } = getComputedStyle(element)
    const [dark, light] = [luminance(color), luminance(behind(element))].sort((a, b) => a - b)
    const range = document.createRange()
    range.selectNode(walker.currentNode)
    const text = range.getBoundingClientRect()
    const room = (element.closest('.lanes b') ?? document.documentElement).getBoundingClientRect()
    if (parseFloat(fontSize) < 11) faults.add('small: ' + data)
    if ((light + 0.05) / (dark + 0.05) < 4.5) faults.add('pale: ' + data)
    if (text.left < room.left - 1 || text.right > room.right + 1) faults.add('outside: ' + data)
  }
  return [...faults]
})()`

/** Links that leave the page or lead nowhere, and cells that do not open a story with a command. */
export const DEAD_LINKS = `[...document.links].filter((link) => {
  const target = document.getElementById(link.getAttribute('href').slice(1))
  if (target === null || !link.matches('.cell')) return target === null
  link.click()
  return !target.checkVisibility() || !target.innerText.includes('drill replay d')
}).map((link) => link.outerHTML)`

/** Shows what the reader has to open, so that it is measured too. */
export const OPEN_ALL = `(() => {
  for (const story of document.querySelectorAll('.story')) story.style.display = 'block'
  for (const details of document.querySelectorAll('details')) details.open = true
})()`
