/// Keeps an open page up to date: asks for it again and changes only what differs, so that focus,
/// selection and scroll position stay.
enum PageScript {
  static let text: StaticString = """
    'use strict';
    (() => {
      const pause = 2000, patience = 10000;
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
          if (!fresh.hasAttribute(name)) old.removeAttribute(name);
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
        for (const [place, child] of next.entries()) {
          const present = old.childNodes[place];
          // What has moved takes its nodes along.
          const own = same(present, child) ? present
            : [...old.childNodes].slice(place).find(node => same(node, child));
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
          const answer = await fetch(location.href, { signal: AbortSignal.timeout(patience) });
          const fresh = new DOMParser().parseFromString(await answer.text(), 'text/html');
          if (!fresh.getElementById('as-of')) throw new Error(answer.status);
          const focused = document.activeElement;
          document.title = fresh.title;
          for (const part of ['header', 'main'])
            change(document.querySelector(part), fresh.querySelector(part));
          if (focused.isConnected) focused.focus({ preventScroll: true });
          live.textContent = ' · live';
        } catch {
          live.textContent = ' · no connection, trying again';
        }
        live.hidden = false;
        busy = false;
        timer = setTimeout(refresh, pause);
      };
      document.addEventListener('visibilitychange', refresh);
      timer = setTimeout(refresh, pause);
    })();
    """
}
