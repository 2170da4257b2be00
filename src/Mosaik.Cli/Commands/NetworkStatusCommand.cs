using System.CommandLine;
using Mosaik.Cli.Watching;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik status</c>: reports the health of a network as text or JSON, and as an exit code.</summary>
internal static class NetworkStatusCommand
{
    private const int MaxSchemaLines = 20; // the findings must stay on the screen

    private static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(10);

    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption(
        "--wait", "The longest time to wait for the nodes to answer. A node that stays silent for half of this time counts as down. Default: 10s.");

    public static Command Create()
    {
        var command = new Command("status", "Checks the health of a network and suggests fixes. Exit code: 0 healthy, 3 degraded, 4 unhealthy.")
        {
            NodeOptions.Network, Wait,
        };
        WatchOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parseResult, cancellation) =>
        {
            var settings = NodeSettings.CreateForObserver(parseResult) with { ShowsAddress = false, InterruptedBeforeText = "the nodes answered" };
            return CommandContext.RunAsync(parseResult, settings, RunAsync, cancellation);
        });
        return command;
    }

    private static IEnumerable<string> FormatCapacity(NetworkOverview overview)
    {
        var largestGroups = overview.Groups.Where(static group => group.StateBytes > 0)
            .OrderByDescending(static group => group.StateBytes).Take(5).ToList();
        if (largestGroups.Count == 0)
            yield break;
        var quotasByResource = OverviewJson.GetQuotas(overview).GroupBy(static quota => quota.Resource, StringComparer.Ordinal);
        var fullestQuotas = quotasByResource.Select(static quotas => quotas.MaxBy(static quota => quota.Usage.Percent));
        foreach (var (node, resource, usage) in fullestQuotas)
            yield return $"The fullest {resource} quota is at {usage.Percent}%: {usage} on {node.Name}.";
        var groupSizes = largestGroups.Select(static group => $"{group.Name} {Usage.FormatBytes(group.StateBytes ?? 0)}");
        yield return $"Data in memory: {string.Join(", ", groupSizes)}.";
        foreach (var database in overview.Groups.Where(static group => group.NamedSchema.Any()))
        {
            var lines = database.NamedSchema.Select(static item =>
                $"{HealthText.FormatIndentedName(item.Details)} ({item.Summary}): {Phrases.FormatCount(item.Details.Count, "row")}, {Usage.FormatBytes(item.Details.Bytes)}");
            foreach (var line in lines.Take(MaxSchemaLines).Prepend($"Database {database.Name}:"))
                yield return line;
            if (database.Schema.Count > MaxSchemaLines)
                yield return "  'mosaik database show' lists the remaining tables and indexes.";
        }
    }

    private static async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
    {
        var maxWait = context.ParseResult.GetValue(Wait) ?? DefaultWait;
        await using var watcher = WatchOptions.StartWatcher(context, patience: maxWait / 2); // a verdict needs two reports from each node
        var overview = await WatchOptions.WaitForOverviewAsync(context, watcher, maxWait, cancellation);

        // An incomplete view must not be reported as a healthy network.
        var advice = overview.IsWatcherStarved ? "this host is overloaded, so allow more time with --wait"
            : overview.Nodes.Any(static node => node.SlowResponse is not null) ? "some nodes are running but slow, so allow more time with --wait"
            : "allow more time with --wait";
        if (overview is { IsSettled: false, Health.Level: Level.Healthy })
            throw new ToolException($"not all nodes have answered yet, so the health of the network is unknown; {advice}");
        if (!overview.IsSettled)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync($"not all nodes have answered yet, so this report is incomplete; {advice}",
                CancellationToken.None);
        var clusterId = context.Network.Groups.Context.Cluster.Id;
        var lines = context.IsJsonOutput
            ? [OverviewJson.Format(overview, isHealthOnly: true, clusterId)]
            : HealthText.RenderLines(ToolConfiguration.AddAdvice(context.ParseResult, overview), width: int.MaxValue, isCompact: false)
                .Concat(FaultTolerance.Describe(overview)).Concat(FormatCapacity(overview)).Concat(HealthText.DescribeSharedSubscriptions(overview))
                .Concat(HealthText.DescribeVersions(overview));
        foreach (var line in lines)
            await context.ParseResult.InvocationConfiguration.Output.WriteLineAsync(line, CancellationToken.None);
        if (clusterId is not null && !context.IsJsonOutput)
            await context.ParseResult.InvocationConfiguration.Output.WriteLineAsync($"The cluster id (Mosaik:ClusterId) is {clusterId}", CancellationToken.None);
        return overview.Health.Level switch { Level.Healthy => ExitCode.Success, Level.Degraded => ExitCode.Degraded, _ => ExitCode.Unhealthy };
    }
}
