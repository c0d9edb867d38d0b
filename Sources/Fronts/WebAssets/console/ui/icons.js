import { h } from "../core/dom.js";

const CIRCLE = "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z";

// Strokes on a grid of 24 by 24.
const PATHS = {
  alert: "M12 4 2.5 20h19zM12 10v4.5M12 17.2v.1",
  archive: "M3 5h18v4H3zM5 9v11h14V9M10 13h4",
  bolt: "M13 3 5 13.5h6L10.5 21 19 10h-6z",
  chart: "M4 4v16h16M8 15l3.5-4.5 3 2.5L20 7",
  check: `${CIRCLE}M8 12.5l2.8 2.7L16 9.5`,
  chevron: "M9.5 6l6 6-6 6",
  close: "M6 6l12 12M18 6 6 18",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7.5 11l4.5 4.5 4.5-4.5M5 20h14",
  edit: "M4 20l1-4.5L16.5 4 20 7.5 8.5 19zM14 6.5l3.5 3.5",
  error: `${CIRCLE}M9 9l6 6M15 9l-6 6`,
  file: "M6 3h8l5 5v13H6zM14 3v5h5M9.5 13h6M9.5 17h6",
  flag: "M6 21V4h13l-3 4.5 3 4.5H6",
  folder: "M3 6h6l2 2.5h10V19H3z",
  fork: "M3 12h6M9 12c4 0 3-6.5 7-6.5h5M9 12h12M9 12c4 0 3 6.5 7 6.5h5",
  grid: "M4 4h6.5v6.5H4zM13.5 4H20v6.5h-6.5zM4 13.5h6.5V20H4zM13.5 13.5H20V20h-6.5z",
  inbox: "M3 13l3-8h12l3 8v6H3zM3 13h5.5l1 2.5h5l1-2.5H21",
  info: `${CIRCLE}M12 11v5.5M12 7.7v.1`,
  key: "M8 11.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM11.3 12.7 20 4M16.5 7.5l3 3",
  lock: "M5 11h14v10H5zM8 11V7.5a4 4 0 0 1 8 0V11",
  log: "M4 6h.1M8.5 6H20M4 12h.1M8.5 12H20M4 18h.1M8.5 18H20",
  logout: "M10 4H5v16h5M15 8l4 4-4 4M19 12H9.5",
  menu: "M4 6h16M4 12h16M4 18h16",
  plus: "M12 5v14M5 12h14",
  pulse: "M3 12h4l3-7.5 4 15 3-7.5h4",
  refresh: "M19.5 14.5A8 8 0 1 1 19 8M20 3.5v5h-5",
  search: "M10.5 4a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM15.5 15.5 20 20",
  server: "M4 4h16v6.5H4zM4 13.5h16V20H4zM7.5 7.2h.1M7.5 16.7h.1",
  shield: "M12 3l7.5 3v5.5c0 4.5-3 8-7.5 9.5-4.5-1.5-7.5-5-7.5-9.5V6z",
  theme: `${CIRCLE}M12 3v18M12 8h7.5M12 12h9M12 16h7.5`,
  trash: "M4 7h16M9.5 7V4h5v3M6.5 7l1 13h9l1-13",
  user: "M12 4a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM4.5 20.5c.5-3.5 3.5-5 7.5-5s7 1.5 7.5 5",
};

/**
 * A decorative icon; the text or label next to it carries the meaning.
 * @param {keyof PATHS} name
 * @returns {Element}
 */
export function icon(name) {
  const attributes = { viewBox: "0 0 24 24", "aria-hidden": "true" };
  return h("svg.icon", attributes, h("path", { d: PATHS[name] }));
}
