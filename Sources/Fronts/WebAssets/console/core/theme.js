// The colour theme: the system's, unless the user has chosen the other one.

import { load, save } from "./storage.js";

const STORAGE_KEY = "martlet-theme";
const root = document.documentElement;
const prefersDark = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = () => (prefersDark.matches ? "dark" : "light");

/** Switches between light and dark. Returning to the system's theme follows the system again. */
export function toggleTheme() {
  const theme = (root.dataset.theme ?? systemTheme()) === "dark" ? "light" : "dark";
  if (theme === systemTheme()) {
    delete root.dataset.theme;
    save(STORAGE_KEY);
  } else {
    root.dataset.theme = theme;
    save(STORAGE_KEY, theme);
  }
}

const saved = load(STORAGE_KEY);
if (saved) root.dataset.theme = saved;
