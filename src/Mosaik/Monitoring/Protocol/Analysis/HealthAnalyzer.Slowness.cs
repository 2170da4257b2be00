using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Distinguishes overload from failure. A node that answers late is running, and a starved watcher cannot judge a silent node.
internal sealed partial class HealthAnalyzer
{
    private string AddOverloadAdvice(string fix) => _overview.IsWatcherStarved
        ? $"Before you restart a node, run 'mosaik status' on a host with less load, or with a longer --wait. If the result is the same: {fix}"
        : $"{fix} To rule out overload, run 'mosaik status' with a longer --wait.";

    private string DescribeWatcherStall() => _overview.IsWatcherStarved
        ? $"{_overview.WatcherName} was itself stalled for {Phrases.FormatRounded(_overview.WatcherStall.TotalSeconds)} s, so its own host may be overloaded."
        : "";

    private bool IsSlow(PeerId node) => _nodes.GetValueOrDefault(node)?.SlowResponse is not null;

    private bool IsExplainedBySlowness(PathView path) => path.Reason == OutageReason.NoResponse && (IsSlow(path.From) || IsSlow(path.To));

    private void FindSlowNodes()
    {
        if (_overview.Nodes.Max(static node => node.SlowResponse) is not { } slowest)
            return;
        var nodes = _overview.Nodes.Select(static node => node.Id).Where(IsSlow).ToList();
        var failsPeers = _brokenPaths.FailingProbes.Any(IsExplainedBySlowness);
        _problems.Add(new Problem(
            failsPeers ? Level.Degraded : Level.Healthy,
            $"{FormatNames(nodes)} {Phrases.Pluralize(nodes.Count, "is running, but answers", "are running, but answer")} slowly.",
            Phrases.JoinSentences($"A status request took {Phrases.FormatRounded(slowest.TotalSeconds)} s.", DescribeWatcherStall()),
            failsPeers ? "Requests between the nodes time out." : "Calls may be slow, and leaders may change.",
            "Check the CPU load, the memory and the packet loss of the hosts. A restart does not relieve an overloaded host.")
        { Nodes = nodes });
    }
}
