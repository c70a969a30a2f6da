/**
 * Style: the CSS of the page. Every text has a contrast of at least 4.5 in both schemes, and at least 11 px.
 *
 * In a picture `--n` is the number of lanes, `--a` the leftmost lane of an element, and `--w` the lanes that an arrow
 * crosses.
 *
 * @module
 */

import { type Content, markup } from './markup.ts'

const COLOURS = markup`
:root{color-scheme:light;--page:#f6f7f9;--card:#fff;--ink:#1a1f29;--muted:#545d6d;--rule:#d9dde4;--line:#8a93a3;--soft:#eceff4;
--link:#1450c8;--good:#14682f;--good-soft:#e3f4e7;--bad:#b81c28;--bad-soft:#fdeaea;--warn:#7d4a00;--warn-soft:#fff3d6;--odd:#6335b8;--odd-soft:#f1ebff}
@media screen and (prefers-color-scheme:dark){:root{color-scheme:dark;--page:#0f1218;--card:#181c25;--ink:#e7eaf0;--muted:#a3acbc;--rule:#303745;--line:#6f7a8e;--soft:#252b38;
--link:#8ab8ff;--good:#6fd88d;--good-soft:#15301f;--bad:#ff9191;--bad-soft:#3d1a1e;--warn:#f7c55c;--warn-soft:#372a0d;--odd:#c7aeff;--odd-soft:#2a2145}}
.passed{--c:var(--good);--b:var(--good-soft)}.failed{--c:var(--bad);--b:var(--bad-soft)}.warning{--c:var(--warn);--b:var(--warn-soft)}
.not-reached{--c:var(--odd);--b:var(--odd-soft);--e:dotted}.not-run{--c:var(--muted);--b:transparent;--e:dashed}`

const TEXT = markup`
*,::before,::after{box-sizing:border-box}
html{-webkit-text-size-adjust:100%;print-color-adjust:exact}
body{max-width:58rem;margin:0 auto;padding:2.5rem 1.25rem;background:var(--page);color:var(--ink);font:1rem/1.5 system-ui,-apple-system,"Segoe UI",sans-serif;overflow-wrap:anywhere}
h1{font-size:2.1rem;line-height:1.15;letter-spacing:-.02em;margin:.9rem 0 .7rem}
h2{font-size:1.25rem;line-height:1.3;margin:1.8rem 0 .6rem}h3{font-size:1rem;margin:1.6rem 0 .5rem}
p{margin:.6rem 0}a{color:var(--link);text-underline-offset:.15em}
code,pre,tbody th{font-family:ui-monospace,Menlo,Consolas,monospace;font-size:.8125rem}
h2 code,.fixes a code{font-size:.9em}p>code,.fix>code,.guide li code{background:var(--soft);padding:.1em .3em;border-radius:4px}
pre{white-space:pre-wrap;background:var(--soft);color:var(--ink);padding:.7rem;border-radius:6px;margin:.5rem 0}
small{font-size:.8125rem}summary{cursor:pointer;font-size:.875rem}
.lead,.muted,.eyebrow,footer,summary,#map>p{color:var(--muted)}.muted,.also{font-size:.875rem}
.sr{position:absolute;width:1px;height:1px;overflow:hidden;clip-path:inset(50%)}
.eyebrow{display:flex;flex-wrap:wrap;gap:.3rem .7rem;align-items:center;margin:0;font-size:.875rem}.eyebrow b{color:var(--ink)}
.badge{display:inline-block;padding:.1rem .65rem;border:1px var(--e,solid) var(--c);border-radius:1rem;background:var(--b);color:var(--c);font-size:.8125rem;font-weight:700}
.bar{display:flex;gap:3px;margin-top:1.3rem}.bar i{height:10px;min-width:10px;border-radius:5px;background:var(--c)}
.bar .not-run{background:none;border:1px dashed var(--c)}
.tally{display:flex;flex-wrap:wrap;gap:.2rem 1.2rem;margin-top:.45rem}.tally span{color:var(--c)}.tally a{margin-left:auto}
.notice{margin:1rem 0;padding:.15rem 1rem;border:1px var(--e,solid) var(--c);border-radius:8px;background:var(--b)}.notice b{color:var(--c)}
.fixes{margin:0;padding-left:1.7rem}.fixes a,.fixes li::marker{font-weight:700}.fixes p{margin:.15rem 0 .8rem}
.card,.story{margin:1.8rem 0;padding:1.4rem 1.5rem;border:1px solid var(--rule);border-radius:12px;background:var(--card);scroll-margin-top:.5rem}
.card h2,.story h2{margin-top:.6rem}.story:not(:target){display:none}.story{min-height:calc(100vh - 10rem)}
.story>p:first-child{display:flex;gap:1rem;justify-content:space-between;margin:0}
.fix{margin:1.1rem 0;padding:.7rem 1rem;border-left:4px solid var(--link);border-radius:0 8px 8px 0;background:var(--page)}
.fix>b,.fix small{display:block}.fix small{margin-top:.4rem;color:var(--muted)}.fix small code{font-size:.75rem}
.guide{margin-top:.5rem;font-size:.875rem}.guide summary{color:var(--link);font-weight:700}.guide ul{padding-left:1.2rem}
.replay{color:var(--muted);font-size:.875rem}.replay code{display:block;margin-top:.25rem;padding:.5rem .7rem;color:var(--ink);font-size:.75rem;word-break:break-all;user-select:all;-webkit-user-select:all}
p.also{margin:1rem 0 .2rem}ul.also,ul.muted,.plain{margin:0;padding-left:1.2rem}.plain{font-size:.875rem}
footer{margin-top:2.5rem;border-top:1px solid var(--rule);font-size:.8125rem}`

const MAP = markup`
#map{margin-top:2.5rem}table{width:100%;border-collapse:collapse;table-layout:fixed}
th,td{padding:.45rem .5rem .2rem 0;border-top:1px solid var(--rule);text-align:left;vertical-align:top}
thead th{border:0;color:var(--muted);font-size:.8125rem}thead th:first-child{width:27%}thead th:nth-child(3){width:29%}tbody th{padding-top:.7rem;font-weight:400}
.cell{position:relative;display:inline-block;margin:0 .3rem .3rem 0;padding:.2rem .55rem;border:1px var(--e,solid) var(--c);border-radius:6px;background:var(--b);color:var(--c);font-size:.8125rem;text-decoration:none;scroll-margin:40vh}
.cell.not-run{border-color:var(--line)}.cell.not-run b{font-weight:400}.cell.passed{border-color:transparent}.cell.failed{background:var(--bad);color:var(--card)}
.cell:hover{text-decoration:underline}.cell:target{outline:2px solid var(--link);outline-offset:1px}
.cell em{padding:0 .3rem;border:1px solid;border-radius:4px;background:var(--warn-soft);color:var(--warn);font-size:.75rem;font-style:normal;white-space:nowrap}`

const PICTURE = markup`
.run{--l:calc(100%/var(--n));margin:1.1rem 0 .6rem}
.lanes{position:sticky;top:0;z-index:3;display:flex;padding:.3rem 0;background:var(--card)}
.lanes b{flex:1 1 0;min-width:0;display:grid;place-items:center;margin:0 3px;padding:.35rem 0;border-radius:6px;background:var(--soft);font-size:.8125rem;line-height:1.2;text-align:center;overflow-wrap:normal}
.crowded .lanes b{margin:0 1px;font-size:.75rem}.lanes .own{background:var(--ink);color:var(--card)}
.steps{display:grid;grid-template:repeat(var(--rows),auto)/minmax(0,1fr)}.steps ol{display:contents;list-style:none}
.steps>i,.steps li{--x:calc(var(--l)*(var(--a) + .5));grid-column:1;position:relative}
.line{grid-row:1/-1;left:calc(var(--x) - .5px);width:1px;background:var(--rule)}
.life{left:calc(var(--x) - 2px);width:4px;border-radius:2px;background:var(--line)}.life.ends{margin-bottom:12px}
.tx{left:calc(var(--x) - 4px + var(--s)*10px);width:8px;border:1px dashed var(--muted);border-radius:3px;background:var(--card)}
.steps>.tx{margin:1.3rem 0 2px;min-height:10px}.tx.committed{border:0;background:var(--good)}
.tx.rolled-back{border:1px solid var(--muted);background:repeating-linear-gradient(135deg,var(--muted) 0 1.5px,var(--card) 1.5px 5px)}
.steps li{padding:.3rem 0 .45rem;break-inside:avoid}.steps p{margin:0;font-size:.8125rem;line-height:1.35}
.call,.reply,.note{display:flex}
.call::before,.reply::before,.note::before{content:"";flex:0 1 calc(var(--x) + 7px)}
.call p,.reply p,.note p{flex:none;max-width:100%;padding:0 3px;border-radius:3px;background:var(--card)}
.steps .cut p{margin-bottom:3px}.call code,.reply code{padding:0;background:none}.steps small,.reply code,.note p{color:var(--muted)}
.steps small{display:inline-block;max-width:100%}.steps small::before{content:"→ "}.steps em{font-style:normal;font-size:.75rem;white-space:nowrap}
.lasting{padding:0 .4em;border-radius:1em;background:var(--good-soft);color:var(--good);font-weight:700}.lasting::before{content:"● "}
.pending{color:var(--muted)}.pending::before{content:"○ "}
.steps .call,.steps .reply{padding-bottom:.7rem}
.steps li>i{position:absolute;bottom:.4rem;left:calc(var(--x) + 3px);width:calc(var(--l)*var(--w) - 9px);border-top:1.5px solid;color:var(--ink)}
.steps .left>i{margin-left:3px}.steps .reply>i{border-top-style:dashed;color:var(--muted)}
.steps li>i::after{content:"";position:absolute;top:-5px;right:-1px;width:8px;height:9px;background:currentColor;clip-path:polygon(0 0,100% 50%,0 100%)}
.steps .left>i::after{right:auto;left:-1px;transform:scaleX(-1)}
.steps .cut>i{width:calc(var(--l)*(var(--w) - .45));color:var(--bad)}.steps .cut.left>i{margin-left:calc(var(--l)*.45 - 6px)}
.steps .cut>i::after{top:-7px;width:13px;height:13px;clip-path:polygon(15% 0,50% 35%,85% 0,100% 15%,65% 50%,100% 85%,85% 100%,50% 65%,15% 100%,0 85%,35% 50%,0 15%)}
.steps .failed small,.steps .cut small,.reply.cut code,.reply.failed:not(:has(small)) code{color:var(--bad)}
.note p{font-style:italic}
.steps .fault,.steps .death{padding:.9rem 0 .4rem;--c:var(--bad);--b:var(--bad-soft)}.steps .death{--c:var(--warn);--b:var(--warn-soft)}
.steps .fault p,.steps .death p{padding:.5rem .7rem;border:2px solid var(--c);border-radius:8px;background:var(--b);font-size:.875rem}
.fault code{background:var(--card)}
.fault p>b,.death p>b{margin-right:.2rem;padding:.05rem .4rem;border-radius:4px;background:var(--c);color:var(--card);font-size:.75rem;letter-spacing:.05em;text-transform:uppercase}
.fault::before,.death::before{content:"";position:absolute;top:calc(.9rem - 10px);left:calc(var(--x) - 10px);width:20px;height:11px;background:var(--c);clip-path:polygon(50% 0,100% 100%,0 100%)}
.steps .fold p{padding:.25rem;border-block:1px dashed var(--line);background:var(--card);color:var(--muted);text-align:center}
.skipped{margin:.2rem 0;padding:.4rem .7rem;border:1px dashed var(--bad);border-radius:8px;font-size:.875rem}
.counts{margin-top:.4rem;border-top:2px solid var(--ink)}.counts p{margin:.4rem 0;font-size:.8125rem;font-weight:700}
.counts ul{display:flex;flex-wrap:wrap;gap:.5rem;margin:0;padding:0}
.counts li{flex:1 1 13rem;display:flex;gap:.8rem;align-items:center;padding:.45rem .9rem;border-radius:8px;background:var(--b);font-size:.875rem;line-height:1.3;break-inside:avoid}
.counts b{flex:none;color:var(--c);font-size:2rem}.counts strong{display:block;color:var(--c)}
figcaption{display:flex;flex-wrap:wrap;gap:.2rem 1.1rem;margin-top:.6rem;color:var(--muted);font-size:.75rem}
.key{display:inline-block;height:14px;margin-right:.4rem;vertical-align:-3px}`

const MEDIA = markup`
@media (min-width:44.01rem){.call p,.reply p{max-width:max(var(--l)*var(--w) - 16px,var(--l) - 16px,9rem)}}
@media (max-width:56rem){.crowded .lanes b{padding:.4rem 0;writing-mode:vertical-rl;rotate:180deg;white-space:nowrap}}
@media screen and (max-width:44rem){body{padding:1.3rem .75rem}h1{font-size:1.55rem}h2{font-size:1.1rem}.lead{font-size:.9375rem}
.card,.story{margin-inline:-.75rem;padding:1rem .75rem;border-inline:0;border-radius:0}
.lanes b{margin:0 1px;font-size:.6875rem}.steps p,.steps code,.steps small{font-size:.75rem}
table,tbody,tr,th,td{display:block}thead,td:empty{display:none}td{padding:.2rem 0 0;border:0}tbody th{font-weight:700}tr{padding-bottom:.3rem}
td[data-side]{position:relative;padding-left:3.2rem}td[data-side]::before{content:attr(data-side);position:absolute;left:0;top:.6rem;color:var(--muted);font-size:.75rem}
.cell{padding:.35rem .55rem}}
@media print{:root{--page:#fff}body{padding:0}.lanes{position:static}.story{min-height:0}tr,.fix,.replay,.counts{break-inside:avoid}h2,h3,.eyebrow,.lanes{break-after:avoid}}
@media (forced-colors:active){.steps i,.key,.bar i,.fault::before,.death::before{forced-color-adjust:none}}`

export const STYLE: Content = [COLOURS, TEXT, MAP, PICTURE, MEDIA]
