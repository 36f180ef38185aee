/// The responsive CSS of the webhook's status page, with light and dark themes.
enum PageStyle {
  static let text: StaticString = """
    :root {
      --page: #f6f7f9; --card: #fff; --text: #16202c; --quiet: #566373; --line: #dde2e8;
      --link: #0b5cad; --good: #13795b; --warn: #8a5200; --warn-back: #fff1d6; --bad: #b3261e;
      --bad-back: #fdecea; --used: #5b8def;
    }
    @media (prefers-color-scheme: dark) {
      :root {
        --page: #0f141a; --card: #18202a; --text: #e6ebf1; --quiet: #9aa7b6; --line: #2a3542;
        --link: #8ab8ff; --good: #5fd0a5; --warn: #ffc766; --warn-back: #3a2c10; --bad: #ff9a90;
        --bad-back: #43201d; --used: #4f7fdc;
      }
    }
    * { box-sizing: border-box; margin: 0; }
    body {
      max-width: 88rem; margin: auto; padding: 1.25rem clamp(.75rem, 3vw, 2rem) 2rem;
      background: var(--page); color: var(--text); font: .9375rem/1.45 system-ui, sans-serif;
      font-variant-numeric: tabular-nums; overflow-wrap: anywhere;
    }
    ul, ol { padding: 0; list-style: none; }
    a { color: var(--link); text-underline-offset: .2em; }
    a:not(:hover) { text-decoration: none; }
    :focus-visible { outline: 2px solid var(--link); outline-offset: 2px; border-radius: 4px; }
    .quiet { color: var(--quiet); font-weight: 400; }
    p.quiet, .details { font-size: .8125rem; }
    .details { display: block; color: var(--quiet); }
    .details span { white-space: nowrap; }
    .details span:not(:last-child)::after { content: " ·"; }
    .name { font-weight: 600; unicode-bidi: isolate; }

    header { display: flex; flex-wrap: wrap; gap: .75rem 2rem; justify-content: space-between; }
    h1 { font-size: 1.375rem; line-height: 1.3; letter-spacing: -.01em; }
    dl { display: flex; gap: 1.75rem; }
    dl div { display: flex; flex-direction: column-reverse; }
    dd { font-size: 1.625rem; font-weight: 650; line-height: 1.1; }
    dt { color: var(--quiet); font-size: .8125rem; }
    .highlight dd { color: var(--warn); }

    main {
      display: grid; grid-template-columns: minmax(0, 1fr) 21rem; gap: 1.5rem; margin-top: 1.25rem;
      align-items: start;
    }
    .error:empty { display: none; }
    .error {
      margin-bottom: 1rem; padding: .625rem .875rem; border-radius: 8px; background: var(--bad-back);
    }
    .error strong { color: var(--bad); }
    form { display: flex; gap: .5rem; align-items: center; }
    label { position: absolute; clip-path: inset(50%); }
    input, button {
      padding: .4375rem .75rem; border: 1px solid var(--line); border-radius: 8px;
      background: var(--card); color: inherit; font: inherit;
    }
    input { flex: 1; min-width: 0; max-width: 24rem; }
    button { cursor: pointer; font-weight: 600; }
    #count { margin: .5rem 0; }

    .list, .aside section {
      border: 1px solid var(--line); border-radius: 10px; background: var(--card);
    }
    .list:empty { display: none; }
    .list > li {
      display: grid; grid-template-columns: 5fr 7fr 5fr; gap: .25rem 1.25rem; padding: .75rem 1rem;
    }
    .list > li + li, .events li + li, .servers li + li { border-top: 1px solid var(--line); }
    h2 { font-size: .9375rem; line-height: inherit; }
    .holders li + li, .queue li + li { margin-top: .25rem; }
    .queue p.waiting {
      display: inline-block; margin-bottom: .25rem; padding: 0 .5rem; border-radius: 99px;
      background: var(--warn-back); color: var(--warn); font-size: .8125rem; font-weight: 600;
    }
    .queue ol { counter-reset: place; }
    .queue li { counter-increment: place; padding-left: 1.5rem; }
    .queue li::before {
      content: counter(place); float: left; margin-left: -1.5rem; color: var(--quiet);
    }
    svg {
      display: block; width: 100%; max-width: 15rem; height: 2rem; margin-top: .25rem;
      border-bottom: 1px solid var(--line);
    }
    .used { fill: var(--used); }
    .length { stroke: var(--quiet); stroke-dasharray: 3 3; vector-effect: non-scaling-stroke; }

    .aside { display: grid; gap: 1rem; }
    .aside h2 { padding: .625rem 1rem .375rem; }
    .aside section > p { padding: 0 1rem .75rem; }
    .aside li { padding: .4375rem 1rem; font-size: .8125rem; }
    .servers li::before { content: "●"; margin-right: .5rem; color: var(--good); }
    .servers .bad::before { content: "▲"; color: var(--bad); }
    .state { display: block; padding-left: 1.25rem; color: var(--quiet); }
    .healthy .state { position: absolute; clip-path: inset(50%); }
    .events time { color: var(--quiet); }
    .events span { display: inline-block; }
    .events b { font-weight: 600; }
    .admitted, .released { color: var(--good); }
    b.waiting { color: var(--warn); }
    .refused { color: var(--bad); }
    footer { display: flex; gap: 1.25rem; margin-top: 1.25rem; font-size: .8125rem; }

    @media (max-width: 64rem) { main { grid-template-columns: minmax(0, 1fr); } }
    @media (max-width: 40rem) {
      .list > li { grid-template-columns: minmax(0, 1fr); gap: .375rem; }
      .queue:empty { display: none; }
    }
    """
}
