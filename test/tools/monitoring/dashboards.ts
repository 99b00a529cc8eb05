// Extracts the queries of a Grafana dashboard and substitutes its variables.

interface Panel {
  readonly panels?: readonly Panel[];
  readonly targets?: readonly { readonly expr?: string }[];
}

interface Dashboard extends Panel {
  readonly rows?: readonly Panel[];
  readonly templating: { readonly list: readonly { readonly definition?: string }[] };
}

/** `range` replaces Grafana's interval variables. Other variables match any value. */
export function queriesOf(json: string, range: string): string[] {
  const dashboard = JSON.parse(json) as Dashboard;
  const exprs = [dashboard, ...(dashboard.rows ?? [])].flatMap(exprsOf);
  const variables = dashboard.templating.list.flatMap(({ definition = '' }) => {
    const [, series] = /^label_values\((.+),\s*\w+\)$/.exec(definition) ?? [];
    return series === undefined ? [] : [series];
  });
  const filled = [...variables, ...exprs].map((expr) =>
    expr.replace(/\$__(?:rate_)?interval/g, range).replace(/\$\{?\w+\}?/g, '.*'),
  );
  // Skip panels that show a constant.
  return [...new Set(filled)].filter((query) => /[a-z]/.test(query));
}

function exprsOf({ panels = [], targets = [] }: Panel): string[] {
  return [...targets.flatMap(({ expr }) => expr ?? []), ...panels.flatMap(exprsOf)];
}
