/// The responsive CSS of the status pages, with light and dark themes.
enum PageStyle {
  static let text: StaticString = """
    :root {
      --page: #f6f7f9; --card: #fff; --text: #16202c; --quiet: #566373; --line: #dde2e8;
      --link: #0b5cad; --good: #13795b; --warn: #8a5200; --warn-back: #fff1d6; --bad: #b3261e;
      --bad-back: #fdecea; --used: #3f7ae0; --past: #9aa9bd; --wait: #eeb04a;
      --band: #f1f4f8; --hatch: #d5dbe3;
    }
    @media (prefers-color-scheme: dark) {
      :root {
        --page: #0f141a; --card: #18202a; --text: #e6ebf1; --quiet: #9aa7b6; --line: #2a3542;
        --link: #8ab8ff; --good: #5fd0a5; --warn: #ffc766; --warn-back: #3a2c10; --bad: #ff9a90;
        --bad-back: #43201d; --used: #5b8def; --past: #5d6c80; --wait: #c08a2e;
        --band: #1e2834; --hatch: #313e4d;
      }
    }
    * { box-sizing: border-box; margin: 0; }
    body {
      max-width: 88rem; margin: auto; padding: 1rem clamp(.75rem, 3vw, 2rem);
      background: var(--page); color: var(--text); font: .875rem/1.25rem system-ui, sans-serif;
      font-variant-numeric: tabular-nums; overflow-wrap: anywhere;
    }
    a { color: var(--link); text-underline-offset: .2em; }
    a:not(:hover) { text-decoration: none; }
    :focus-visible { outline: 2px solid var(--link); outline-offset: 2px; border-radius: 4px; }
    .quiet { color: var(--quiet); font-weight: 400; }
    p.quiet, small { font-size: .8125rem; }
    .good, .admitted, .acquired { color: var(--good); }
    .queued, .expired { color: var(--warn); }
    .bad, .refused { color: var(--bad); }
    .card { border: 1px solid var(--line); border-radius: 8px; background: var(--card); }
    h2 { font-size: .9375rem; }

    header { display: flex; flex-wrap: wrap; gap: .75rem 2rem; justify-content: space-between; }
    h1 { font-size: 1.375rem; line-height: 1.3; letter-spacing: -.01em; }
    header time { white-space: nowrap; }
    dl { display: flex; gap: 1.75rem; }
    dl div { display: flex; flex-direction: column-reverse; }
    dd { font-size: 1.625rem; font-weight: 650; line-height: 1.1; }
    dt { color: var(--quiet); font-size: .8125rem; }
    .highlight dd { color: var(--warn); }

    .banner {
      margin-top: 1rem; padding: .75rem 1rem; border-left: 6px solid var(--warn);
      border-radius: 8px; background: var(--warn-back);
    }
    .banner h2 { color: var(--warn); font-size: 1.0625rem; }
    .banner ul { margin-top: .25rem; padding-left: 1.125rem; }
    .critical { border-color: var(--bad); background: var(--bad-back); }
    .critical h2 { color: var(--bad); }

    .controls { display: flex; flex-wrap: wrap; gap: .5rem 1rem; margin: 1rem 0 .75rem; }
    .controls, form { align-items: center; }
    form { display: flex; gap: .5rem; white-space: nowrap; }
    input, button, nav a {
      padding: .3125rem .75rem; border: 1px solid var(--line); border-radius: 6px;
      background: var(--card); color: inherit; font: inherit;
    }
    input { flex: 1; min-width: 0; }
    button { cursor: pointer; }
    #count { flex: 1 1 14rem; }
    nav { display: flex; gap: .25rem; white-space: nowrap; }
    nav [aria-current] { border-color: var(--link); color: var(--link); font-weight: 600; }

    table { width: 100%; border-spacing: 0; }
    th, td { padding: .25rem 0 .25rem 1rem; font-weight: 400; text-align: left; }
    thead th { color: var(--quiet); font-size: .75rem; font-weight: 600; }
    .keys { overflow: hidden; table-layout: fixed; }
    .keys thead th { padding-block: .5rem; }
    .keys thead th:nth-child(2) { width: 10.75rem; }
    .keys thead th:nth-child(3) { width: 13%; }
    .keys thead th:nth-child(4), .keys thead th:nth-child(5) { width: 6.75rem; }
    .keys thead th:nth-child(6) { width: 30%; }
    .key > * { padding-block: .375rem; border-top: 1px solid var(--line); background: var(--band); }
    .key a, .holding th { font-weight: 600; }
    .key small { margin-left: .75rem; color: var(--quiet); white-space: nowrap; }
    .previous, .more { color: var(--quiet); }
    .status, .more, [data-label] { font-size: .8125rem; }
    .status span { color: var(--good); font-weight: 600; }
    .waiting .status span { color: var(--warn); }

    td.time { position: relative; padding-right: 1rem; }
    .axis { display: block; width: 100%; height: 1rem; fill: var(--quiet); font-size: .6875rem; }
    .axis text { text-anchor: middle; }
    .axis text:first-child { text-anchor: start; }
    .axis text:last-child { text-anchor: end; }
    .chart { position: absolute; top: 0; left: 1rem; width: calc(100% - 2rem); height: 100%; }
    .chart, .legend::before {
      background: repeating-linear-gradient(135deg, var(--hatch) 0 1.5px, var(--card) 0 6px);
    }
    .usage td { height: 2.75rem; }
    .known { fill: var(--card); }
    .grid, .limit { stroke: var(--line); vector-effect: non-scaling-stroke; }
    .limit { stroke: var(--quiet); stroke-dasharray: 3 3; }
    .bar, .used { fill: var(--used); }
    .used { opacity: .4; }
    .pale { opacity: .4; }
    .previous .bar { fill: var(--past); }
    .waiting .bar { fill: var(--wait); }
    .legend { margin-top: .375rem; }
    .legend::before {
      content: ""; display: inline-block; width: 1.5rem; height: .875rem; margin-right: .375rem;
      border: 1px solid var(--line); vertical-align: -.125rem;
    }

    .panels { display: flex; gap: 1rem; align-items: start; margin-top: 1rem; }
    section { flex: 3; min-width: 0; padding-bottom: .375rem; font-size: .8125rem; }
    section h2, section > p { padding: .5rem 1rem .25rem; }
    .servers td { padding-right: 1rem; white-space: nowrap; }
    .figures section { flex: 1; overflow-x: auto; }
    .figures tr > :not(:first-child) { text-align: right; white-space: nowrap; }
    .figures tr > :first-child { min-width: 8rem; }
    .figures tr > :last-child { padding-right: 1rem; }
    .events { flex: 7; }
    summary {
      overflow: hidden; padding: .1875rem 1rem; cursor: pointer; text-overflow: ellipsis;
      white-space: nowrap;
    }
    summary::marker, summary time { color: var(--quiet); }
    summary time, summary b { display: inline-block; min-width: 4.75rem; }
    details p { padding: 0 1rem .5rem 1.875rem; }
    footer { display: flex; gap: 1.25rem; margin-top: .75rem; font-size: .8125rem; }

    /* On a narrow screen, each row wraps and its cells carry their own labels. */
    @media (max-width: 62rem) {
      form { width: 100%; }
      .panels { flex-direction: column; align-items: stretch; }
      .keys, .keys tbody { display: block; }
      .keys thead { position: absolute; width: 1px; overflow: hidden; clip-path: inset(50%); }
      .keys tr { display: flex; flex-wrap: wrap; gap: 0 .75rem; padding: .375rem .75rem; }
      .keys tr > * { height: auto; padding: 0; border: 0; }
      .keys td:empty { display: none; }
      .keys th[scope=row], .keys .time { width: 100%; }
      .key { background: var(--band); }
      .key .time { margin-top: .25rem; }
      [data-label]::before { content: attr(data-label) " "; color: var(--quiet); }
      .chart { position: static; display: block; width: 100%; height: 1.25rem; }
      .usage .chart { height: 2.25rem; }
    }
    """
}
