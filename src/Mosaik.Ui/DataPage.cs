using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Unicode;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Monitoring.Driver;

namespace Mosaik.Ui;

/// <summary>Renders the data browser. The page contains no scripts, and all text from collections or from the request is HTML-encoded.</summary>
/// <param name="names">The collections that can be browsed.</param>
/// <param name="name">The selected collection.</param>
/// <param name="search">The search text.</param>
internal sealed class DataPage(IReadOnlyList<string> names, string name, string search)
{
    public const string Style = ":root{color-scheme:light dark;--line:#8884;--band:#8881}*{box-sizing:border-box}"
        + "body{margin:0;font:14px/1.45 -apple-system,'Segoe UI',Roboto,'Noto Sans','Liberation Sans',Arial,sans-serif}"
        + "header{background:var(--band)}header,main{padding:12px 24px}h1{font-size:27px;font-weight:600;margin:10px 0}"
        + "nav a{margin-right:16px}a{color:inherit}a[aria-current]{font-weight:600;text-decoration:none}input,button{font:inherit;padding:4px 10px;white-space:nowrap}"
        + "table{border-collapse:collapse;width:100%}th,td{text-align:left;vertical-align:top;padding:5px 16px 5px 0;border-bottom:1px solid var(--line)}"
        + "td{font-family:ui-monospace,Consolas,'Liberation Mono',monospace;overflow-wrap:anywhere;min-width:6em;unicode-bidi:isolate}td:first-child,p{opacity:.75}";

    public static readonly HtmlEncoder Html = HtmlEncoder.Create(UnicodeRanges.All);

    /// <summary>The content security policy, which allows nothing but the page's own style and form.</summary>
    public static string Policy { get; } = DashboardPage.PolicyOf(Style, "form-action 'self'");

    /// <summary>Renders the page with a message instead of rows.</summary>
    public string Render(string message) => Frame($"<p>{Html.Encode(message)}</p>");

    /// <summary>Renders the page with the rows that begin at <paramref name="start"/>.</summary>
    public string Render(ItemTable table, CollectionState state, int start)
    {
        var (rows, next) = table.Read(state, start, search);
        var html = new StringBuilder();
        html.Append(CultureInfo.InvariantCulture, $"<p>{state.Items.Count:N0} {(state.Items.Count == 1 ? "item" : "items")} at revision {state.Revision} on this replica.");
        if (search.Length > 0)
            html.Append(CultureInfo.InvariantCulture, $" Matches on this page: {rows.Count}. Searched up to item {next ?? state.Items.Count:N0}.");
        html.Append("</p><table><tr><th>#</th>").AppendJoin("", table.Columns.Select(static column => $"<th>{column}</th>")).Append("</tr>");
        foreach (var (position, cells) in rows)
            html.Append(CultureInfo.InvariantCulture, $"<tr><td>{position}</td>").AppendJoin("", cells.Select(static cell => $"<td>{Html.Encode(cell)}</td>")).Append("</tr>");
        html.Append("</table><p></p><nav aria-label=\"Pages\">");
        if (start > 0)
            html.Append(Link("First page", name, search, 0));
        if (start > 0 && search.Length == 0)
            html.Append(Link("Previous", name, search, Math.Max(0, start - ItemTable.PageRows)));
        if (next is { } from)
            html.Append(Link(search.Length > 0 ? "Continue the search" : "Next", name, search, from));
        return Frame(html.Append("</nav>").ToString());
    }

    private static string Link(string text, string collection, string search, int from, bool isCurrent = false) => FormattableString.Invariant(
        $"<a href=\"?collection={Uri.EscapeDataString(collection)}&amp;search={Uri.EscapeDataString(search)}&amp;from={from}\"{(isCurrent ? " aria-current=\"page\"" : "")}>{Html.Encode(text)}</a>");

    private string Frame(string content) => $"""
        <!doctype html>
        <html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
        <title>Mosaik data</title><link rel="icon" href="data:,"><style>{Style}</style></head>
        <body><header><nav aria-label="Collections">{string.Concat(names.Select(other => Link(other, other, "", 0, other == name)))}</nav>
        <h1>{Html.Encode(name)}</h1>
        <form><input type="hidden" name="collection" value="{Html.Encode(name)}">
        <input type="search" name="search" size="30" value="{Html.Encode(search)}" aria-label="Search keys and values" placeholder="Search keys and values">
        <button>Search</button></form></header><main>{content}</main></body></html>
        """;
}
