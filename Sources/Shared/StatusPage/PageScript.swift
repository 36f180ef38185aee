/// The JavaScript of a status page. It polls the page and patches only the DOM nodes
/// that changed, which preserves focus, selection, scroll position and expanded events.
enum PageScript {
  static let text: StaticString = """
    'use strict';
    (() => {
      const interval = 2000, timeout = 10000;
      const live = document.getElementById('live');
      let timer, busy = false;

      const selected = node => {
        const now = getSelection();
        return !now.isCollapsed && (node === now.anchorNode || node === now.focusNode);
      };
      const same = (one, other) =>
        one?.nodeName === other.nodeName && one.dataset?.key === other.dataset?.key;
      const attributes = (old, fresh) => {
        for (const { name } of [...old.attributes])
          if (!fresh.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
        for (const { name, value } of fresh.attributes)
          if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      };
      const change = (old, fresh) => {
        if (old.isEqualNode(fresh) || old === live) return;
        if (old.nodeType !== Node.ELEMENT_NODE) {
          if (!selected(old)) old.data = fresh.data;
          return;
        }
        if (old !== document.activeElement) attributes(old, fresh);
        const next = [...fresh.childNodes];
        for (const [index, child] of next.entries()) {
          const present = old.childNodes[index];
          // Reuse the existing node of an element that has moved.
          const own = same(present, child) ? present
            : [...old.childNodes].slice(index).find(node => same(node, child));
          if (own && own !== present) old.insertBefore(own, present);
          if (own) change(own, child);
          else old.insertBefore(child, present ?? null);
        }
        while (old.childNodes.length > next.length) old.lastChild.remove();
      };

      const refresh = async () => {
        clearTimeout(timer);
        if (busy || document.hidden) return;
        busy = true;
        try {
          const response = await fetch(location.href, { signal: AbortSignal.timeout(timeout) });
          const fresh = new DOMParser().parseFromString(await response.text(), 'text/html');
          if (!fresh.getElementById('as-of')) throw new Error(response.status);
          const focused = document.activeElement;
          document.title = fresh.title;
          for (const part of ['header', 'main'])
            change(document.querySelector(part), fresh.querySelector(part));
          if (focused.isConnected) focused.focus({ preventScroll: true });
          live.textContent = ' · live';
        } catch {
          live.textContent = ' · disconnected, retrying';
        }
        live.hidden = false;
        busy = false;
        timer = setTimeout(refresh, interval);
      };
      document.addEventListener('visibilitychange', refresh);
      timer = setTimeout(refresh, interval);
    })();
    """
}
