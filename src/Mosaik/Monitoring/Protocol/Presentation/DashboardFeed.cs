using System.Globalization;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>
/// Produces the messages for one open dashboard. The first message is a complete JSON document, and later messages are merge patches.
/// Health changes are sent immediately. Statistics are rounded and sent every few seconds, which avoids flicker and keeps the messages
/// small.
/// </summary>
/// <param name="history">The time series for the first message.</param>
/// <param name="joinAddress">
/// The local node's address, which the dashboard shows so that other nodes can connect. Null hides the address.
/// </param>
internal sealed class DashboardFeed(IReadOnlyList<(string Key, double?[] Values)> history, string? joinAddress = null)
{
    private JsonTree? _sent;
    private DateTimeOffset _sentAt;
    private string _fingerprint = "";

    /// <summary>Returns the next patch as one line of JSON. <c>{}</c> means that nothing has changed.</summary>
    public string Next(NetworkOverview overview)
    {
        var fingerprint = FingerprintOf(overview);
        if (_sent is not null && fingerprint == _fingerprint && (overview.At - _sentAt).Duration() < TimeSeriesHistory.SampleInterval)
            return "{}";
        var document = DocumentOf(overview);
        if (_sent is null)
        {
            var series = new JsonTree();
            foreach (var (key, values) in history)
                series.AddJson(key, JsonTree.List(values.Select(static value => JsonTree.Number(Rounded(value)))));
            document.Add("history", series);
        }

        var message = document.PatchFrom(_sent ?? new JsonTree());
        (_sent, _sentAt, _fingerprint) = (document, overview.At, fingerprint);
        return message;
    }

    /// <summary>Returns a fingerprint of the state whose changes must be sent immediately.</summary>
    private static string FingerprintOf(NetworkOverview overview) => string.Join(
        '\n',
        [
            .. overview.Health.Problems.Concat(overview.Health.Notices).Select(static problem => problem.Summary + problem.Fix),
            string.Concat(overview.Nodes.Select(static node => (char)('0' + node.State))),
            .. overview.Groups.Select(static group => $"{group.Leader:S}{Key(group.Present)}"),
            Key(overview.Streams.Count),
            Key(overview.Paths.Count(static path => path.State == PeerProbeState.Unresponsive)),
            Key(overview.Events.Select(static item => item.Number).DefaultIfEmpty().Max()),
            Key(overview.IsSettled ? 1 : 0),
        ]);

    private static string Key(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static double? Rounded(double? number) => number is { } known ? Phrases.Round(known) : null;

    private static double? NullIfZero(double? number) => number > 0 ? number : null;

    private static Usage? NullIfUnlimited(Usage? usage) => usage is { HasLimit: true } ? usage : null;

    private static JsonTree TreeOf(Problem problem) => new JsonTree()
        .Add("level", (int)problem.Level).Add("code", problem.Code).Add("what", problem.Summary).Add("since", problem.Since)
        .Add("why", problem.Cause).Add("means", problem.Impact).Add("cure", problem.Fix);

    private static JsonTree TreeOf(EventView item) => new JsonTree()
        .Add("at", item.At).Add("level", NullIfZero((int)item.Level)).Add("text", item.Text).Add("why", item.Reason);

    private static JsonTree TreeOf(NodeView node, HealthAssessment health) => new JsonTree()
        .Add("id", node.Id.ToString(null, null)).Add("name", node.Name).Add("trouble", NullIfZero((int)health.LevelOf(node.Id)))
        .AddList("tags", node.Tags.Select(static tag => tag.Name))
        .Add("state", OverviewJson.NameOf(node.State)).Add("since", node.Outage?.Since).Add("why", node.Outage is { } outage ? Phrases.Reason(outage.Why) : null)
        .Add("zone", node.Zone).Add("address", node.Address).Add("path", OverviewJson.NameOf(node.Path)).Add("via", node.Path?.ToString())
        .Add("rtt", Rounded(node.Rtt?.TotalMilliseconds)).Add("started", node.Uptime is null ? null : node.StartedAt).Add("version", node.Version)
        .Add("cpu", node.CpuPercent is { } percent ? Math.Round(percent) : null).Add("memory", Rounded(node.Memory))
        .Add("memoryQuota", NullIfUnlimited(node.Quotas?.Memory)?.Percent).Add("memoryUsage", NullIfUnlimited(node.Quotas?.Memory)?.ToString())
        .Add("diskQuota", NullIfUnlimited(node.Quotas?.Disk)?.Percent).Add("diskUsage", NullIfUnlimited(node.Quotas?.Disk)?.ToString())
        .Add("memoryLimit", NullIfUnlimited(node.Quotas?.Memory)?.Limit);

    private static JsonTree TreeOf(GroupView group, HealthAssessment health, Dictionary<PeerId, string> keys) => new JsonTree()
        .Add("name", group.Name).Add("type", group.Type).Add("trouble", NullIfZero((int)health.LevelOf(group.Id)))
        .Add("leader", group.Leader is { } leader ? keys.GetValueOrDefault(leader) : null)
        .Add("voters", group.Quorum > 0 ? group.Present : null).Add("of", group.Quorum > 0 ? group.Size : null).Add("needed", NullIfZero(group.Quorum))
        .Add("writes", Rounded(group.Rate)).Add("writeMs", Rounded(group.WriteTime?.TotalMilliseconds)).Add("items", group.Items).Add("log", Rounded(NullIfZero(group.LogBytes)))
        .Add("bytes", NullIfZero(group.StateBytes))
        .Add("members", JsonTree.Of(
            group.Members, member => keys[member.Node], static member => new JsonTree().Add("role", member.Role).Add("behind", Rounded(NullIfZero(member.Lag)))));

    private static JsonTree TreeOf(string queue, ConsumerGroupStatistics group) => new JsonTree()
        .Add("name", queue).Add("group", group.Name).Add("workers", group.Workers).Add("waiting", group.Waiting).Add("delayed", group.Delayed)
        .Add("running", group.Running).Add("dead", group.DeadLetters).Add("oldest", Rounded(NullIfZero(group.OldestAge.TotalMilliseconds)))
        .Add("enqueued", Rounded(group.EnqueuedPerSecond)).Add("completed", Rounded(group.CompletedPerSecond)).Add("failed", Rounded(group.FailedPerSecond));

    private static JsonTree TreeOf(StreamView stream, HealthAssessment health, Dictionary<PeerId, string> keys) => new JsonTree()
        .Add("name", stream.Name).Add("type", stream.Type).Add("trouble", NullIfZero((int)health.LevelOf(stream.Id)))
        .Add("rate", Rounded(stream.Rate)).Add("bytes", Rounded(stream.Bytes)).Add("missed", Rounded(stream.Missed))
        .AddJson("producers", JsonTree.List(stream.Producers.Select(node => keys[node])))
        .Add("consumers", JsonTree.Of(
            stream.Consumers.Where(consumer => keys.ContainsKey(consumer.Node)),
            consumer => keys[consumer.Node],
            static consumer => new JsonTree().Add("taken", Rounded(consumer.ReadRate)).Add("behind", Rounded(NullIfZero(consumer.Behind))).Add("missed", Rounded(NullIfZero(consumer.Missed)))));

    /// <summary>
    /// Encodes the network paths from one node. A direct path is encoded as its round-trip time in milliseconds, a relayed path as an array
    /// that contains the round-trip time, and a failed path as a string with the reason.
    /// </summary>
    private static JsonTree TreeOf(IEnumerable<PathView> paths, Dictionary<PeerId, string> keys)
    {
        var tree = new JsonTree();
        foreach (var path in paths)
        {
            var time = JsonTree.Number(Rounded(path.Rtt.TotalMilliseconds));
            tree.AddJson(keys[path.To], path.State switch
            {
                PeerProbeState.Direct => time,
                PeerProbeState.Relayed => JsonTree.List([time]),
                _ => JsonTree.Text(path.Reason == OutageReason.NoAnswer ? "no answer" : Phrases.Reason(path.Reason)),
            });
        }

        return tree;
    }

    /// <summary>
    /// Builds the whole document, in which nodes are keyed by <see cref="NodeView.Number"/>. The dashboard's scripts depend on the field
    /// names.
    /// </summary>
    private JsonTree DocumentOf(NetworkOverview overview)
    {
        var (health, keys) = (overview.Health, overview.Nodes.ToDictionary(static node => node.Id, static node => Key(node.Number)));
        return new JsonTree()
            .Add("at", overview.At).Add("network", overview.Network.Name ?? overview.Network.ToString("S", null)).Add("seenFrom", overview.WatcherName).Add("here", joinAddress)
            .Add("settled", overview.IsSettled ? 1 : 0).Add("sentence", health.Headline).Add("quietSince", health.Level == Level.Healthy ? overview.HealthySince : null)
            .Add("problems", JsonTree.Of(health.Problems.Concat(health.Notices).Index(), static problem => Key(problem.Index), static problem => TreeOf(problem.Item)))
            .Add("nodes", JsonTree.Of(overview.Nodes, node => keys[node.Id], node => TreeOf(node, health)))
            .Add("paths", JsonTree.Of(overview.Paths.GroupBy(static path => path.From), from => keys[from.Key], from => TreeOf(from, keys)))
            .Add("groups", JsonTree.Of(overview.Groups, static group => group.Id.ToString("S", null), group => TreeOf(group, health, keys)))
            .Add("streams", JsonTree.Of(overview.Streams, static stream => stream.Id.ToString("S", null), stream => TreeOf(stream, health, keys)))
            .Add("jobs", JsonTree.Of(
                overview.Groups.SelectMany(static queue => queue.Queue?.ConsumerGroups.Index() ?? [], static (queue, group) => (queue, group)),
                static row => $"{row.queue.Id:S}/{Key(row.group.Index)}",
                static row => TreeOf(row.queue.Name, row.group.Item)))
            .Add("events", JsonTree.Of(overview.MergedEvents, static item => Key(item.Number), TreeOf));
    }
}
