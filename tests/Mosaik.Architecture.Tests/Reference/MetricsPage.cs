using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/metrics.md from the calls that create instruments.</summary>
internal static partial class MetricsPage
{
    private static readonly string[] CollectionKinds = ["map", "set", "vec", "priority_queue", "table", "database", "register", "cell", "once"];

    // An instrument does not declare its labels. The longest matching prefix applies, and CatalogueTests compares the page with a running node.
    private static readonly (string Prefix, string Labels)[] Labels =
    [
        ("", ""),
        ("messaging.client.consumed.messages", "`messaging.consumer.group.name`"),
        ("messaging.process.duration", "`messaging.consumer.group.name`"),
        ("mosaik.collections.", "`group`"),
        ("mosaik.collections.cache.", "`cache`"),
        ("mosaik.collections.cache.reads", "`cache`, `result`"),
        ("mosaik.collections.database.table.size", "`group`, `table`"),
        ("mosaik.discovery.entries.rejected", "`reason`"),
        ("mosaik.discovery.gossip.connection.attempts", "`result`"),
        ("mosaik.discovery.gossip.dropped", "`reason`"),
        ("mosaik.discovery.gossip.messages", "`direction`, `kind`"),
        ("mosaik.functions.", "`function`, `role`"),
        ("mosaik.functions.calls", "`function`, `outcome`, `role`"),
        ("mosaik.functions.calls.active", "`function`, `role`"),
        ("mosaik.groups.", "`group`"),
        ("mosaik.groups.active", ""),
        ("mosaik.health.findings", "`code`, `level`"),
        ("mosaik.jobs.", "`messaging.consumer.group.name`"),
        ("mosaik.jobs.backlog", "`messaging.consumer.group.name`, `state`"),
        ("mosaik.jobs.size", ""),
        ("mosaik.network.connections.refused", "`reason`"),
        ("mosaik.quota.limit", "`resource`"),
        ("mosaik.quota.refusals", "`group`"),
        ("mosaik.quota.used", "`resource`"),
        ("mosaik.relay.dropped", "`reason`"),
        ("mosaik.signalr.unconfirmed", "`hub`, `result`"),
        ("mosaik.streams.", "`stream`"),
        ("mosaik.streams.connections.", ""),
        ("mosaik.streams.producers.active", ""),
        ("mosaik.streams.shared.", "`stream`, `subscription`"),
    ];

    public static IEnumerable<string> Generate()
    {
        var rows =
            from file in SourceText.Files
            where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
            let source = File.ReadAllText(Repository.PathOf(file))
            from call in Creation().Matches(source)
            from row in Describe(call.Groups[1].Value, SyntaxFactory.ParseArgumentList(source, call.Index + call.Length, consumeFullText: false))
            select row;
        return rows.Distinct().Order(StringComparer.Ordinal).Prepend(Markdown.FormatHeader("Name", "Kind", "Other labels", "Meaning"));
    }

    private static IEnumerable<string> Describe(string instrument, ArgumentListSyntax call)
    {
        var arguments = call.Arguments.Select(static argument => argument.Expression).Where(static value => value is not LambdaExpressionSyntax).ToList();
        var kind = instrument == "UpDownCounter" ? "up-down counter" : instrument.ToLowerInvariant();
        var unit = Evaluate(arguments[1]) is { } text ? $" ({text})" : "";
        foreach (var name in CollectionKinds.Select(collection => Evaluate(arguments[0], collection)).OfType<string>().Distinct())
        {
            var labels = Labels.Where(rule => name.StartsWith(rule.Prefix, StringComparison.Ordinal)).MaxBy(static rule => rule.Prefix.Length).Labels;
            yield return Markdown.FormatRow($"`{name}`", kind + unit, labels, Markdown.Escape(Evaluate(arguments[2])));
        }
    }

    /// <summary>Evaluates a string argument. The only interpolated value in a metric's name is the kind of a collection.</summary>
    private static string? Evaluate(ExpressionSyntax expression, string? collectionKind = null) => expression switch
    {
        LiteralExpressionSyntax literal => (string?)literal.Token.Value,
        BinaryExpressionSyntax sum => Evaluate(sum.Left) + Evaluate(sum.Right),
        InterpolatedStringExpressionSyntax name when collectionKind is not null =>
            string.Concat(name.Contents.Select(part => part is InterpolatedStringTextSyntax ? part.ToString() : collectionKind)),
        _ => throw new NotSupportedException($"The argument {expression} of an instrument must be a literal."),
    };

    [GeneratedRegex("""\.Create(?:Observable)?(Counter|UpDownCounter|Gauge|Histogram)(?:<\w+>)?(?=\(\s*\$?")""")]
    private static partial Regex Creation();
}
