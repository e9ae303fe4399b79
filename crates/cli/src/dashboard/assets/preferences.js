// The language and the theme. They follow the browser's until the user chooses.

import { en } from "./en.js";
import { zh } from "./zh.js";

/** The texts in the current language. */
export let texts = (stored("language") ?? navigator.language).startsWith("zh") ? zh : en;

let theme = stored("theme");

/** Sets the language and the theme on the document, for screen readers and the style sheet. */
export function apply() {
  document.documentElement.lang = texts.language;
  if (theme) {
    document.documentElement.dataset.theme = theme;
  }
}

export function isDark() {
  return theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
}

export function switchLanguage() {
  texts = texts === en ? zh : en;
  store("language", texts.language);
  apply();
}

export function switchTheme() {
  theme = isDark() ? "light" : "dark";
  store("theme", theme);
  apply();
}

/** @param {string} name */
function stored(name) {
  try {
    return localStorage.getItem(`tenure.${name}`);
  } catch {
    // The browser forbids storage.
    return null;
  }
}

/**
 * @param {string} name
 * @param {string} value
 */
function store(name, value) {
  try {
    localStorage.setItem(`tenure.${name}`, value);
  } catch {
    // The browser forbids storage, so the choice lasts until the page is closed.
  }
}
