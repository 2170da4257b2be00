using System.Globalization;
using Mosaik.Jobs;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Showing;

/// <summary>
/// Produces the messages for one open dashboard: the whole document, and then patches. Health changes are sent immediately. Statistics are
/// rounded and sent every few seconds, so that the page is stable and the messages are small.
/// </summary>
/// <param name="history">The time series for the first message.</param>
/// <param name="here">The address at which nodes can join the watcher, or null to hide it.</param>
internal sealed class PageFeed(IReadOnlyList<(string Key, double?[] Values)> history, string? here = null)
{
    private JsonTree? _sent;
    private DateTimeOffset _sentAt;
    private string _news = "";

    /// <summary>Returns the next patch as one line of JSON. <c>{}</c> means that nothing has changed.</summary>
    public string Next(Picture picture)
    {
        var news = NewsOf(picture);
        if (_sent is not null && news == _news && (picture.At - _sentAt).Duration() < History.Step)
            return "{}";
        var document = DocumentOf(picture);
        if (_sent is null)
        {
            var curves = new JsonTree();
            foreach (var (key, values) in history)
                curves.AddJson(key, JsonTree.List(values.Select(static value => JsonTree.Number(Calm(value)))));
            document.Add("history", curves);
        }

        var message = document.PatchFrom(_sent ?? new JsonTree());
        (_sent, _sentAt, _news) = (document, picture.At, news);
        return message;
    }

    /// <summary>Returns a fingerprint of the state whose changes must be sent immediately.</summary>
    private static string NewsOf(Picture picture) => string.Join(
        '\n',
        [
            .. picture.Verdict.Problems.Concat(picture.Verdict.Notices).Select(static problem => problem.What + problem.Cure),
            string.Concat(picture.Nodes.Select(static node => (char)('0' + node.State))),
            .. picture.Groups.Select(static group => $"{group.Leader:S}{Key(group.Present)}"),
            Key(picture.Streams.Count),
            Key(picture.Paths.Count(static path => path.State == ContactState.Silent)),
            Key(picture.Events.Select(static item => item.Number).DefaultIfEmpty().Max()),
            Key(picture.IsSettled ? 1 : 0),
        ]);

    private static string Key(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static double? Calm(double? number) => number is { } known ? Words.Round(known) : null;

    private static double? Unless0(double? number) => number > 0 ? number : null;

    private static JsonTree TreeOf(Problem problem) => new JsonTree()
        .Add("level", (int)problem.Level).Add("what", problem.What).Add("since", problem.Since)
        .Add("why", problem.Why).Add("means", problem.Means).Add("cure", problem.Cure);

    private static JsonTree TreeOf(EventView item) => new JsonTree()
        .Add("at", item.At).Add("level", Unless0((int)item.Level)).Add("text", item.Text).Add("why", item.Why);

    private static JsonTree TreeOf(NodeView node, Verdict verdict) => new JsonTree()
        .Add("id", node.Id.ToString(null, null)).Add("name", node.Name).Add("trouble", Unless0((int)verdict.LevelOf(node.Id)))
        .AddJson("tags", JsonTree.List(node.Tags.Select(static tag => JsonTree.Text(tag.Name))))
        .Add("state", PictureJson.NameOf(node.State)).Add("since", node.Silence?.Since).Add("why", node.Silence is { } silence ? Words.Reason(silence.Why) : null)
        .Add("zone", node.Zone).Add("address", node.Address).Add("path", PictureJson.NameOf(node.Path)).Add("via", node.Path?.ToString())
        .Add("rtt", Calm(node.Rtt?.TotalMilliseconds)).Add("started", node.Uptime is null ? null : node.StartedAt).Add("version", node.Version)
        .Add("cpu", node.Processor is { } percent ? Math.Round(percent) : null).Add("memory", Calm(node.Memory));

    private static JsonTree TreeOf(GroupView group, Verdict verdict, Dictionary<PeerId, string> keys) => new JsonTree()
        .Add("name", group.Name).Add("type", group.Type).Add("trouble", Unless0((int)verdict.LevelOf(group.Id)))
        .Add("leader", group.Leader is { } leader ? keys.GetValueOrDefault(leader) : null)
        .Add("voters", group.Needed > 0 ? group.Present : null).Add("of", group.Needed > 0 ? group.Size : null).Add("needed", Unless0(group.Needed))
        .Add("writes", Calm(group.Rate)).Add("writeMs", Calm(group.WriteTime?.TotalMilliseconds)).Add("items", group.Items).Add("log", Calm(Unless0(group.LogBytes)))
        .Add("members", JsonTree.Of(
            group.Members, member => keys[member.Node], static member => new JsonTree().Add("role", member.Role).Add("behind", Calm(Unless0(member.Lag)))));

    private static JsonTree TreeOf(string queue, ConsumerGroupStatistics group) => new JsonTree()
        .Add("name", queue).Add("group", group.Name).Add("workers", group.Workers).Add("waiting", group.Waiting).Add("delayed", group.Delayed)
        .Add("running", group.Running).Add("dead", group.DeadLetters).Add("oldest", Calm(Unless0(group.OldestAge.TotalMilliseconds)))
        .Add("enqueued", Calm(group.EnqueuedPerSecond)).Add("completed", Calm(group.CompletedPerSecond));

    private static JsonTree TreeOf(StreamView stream, Verdict verdict, Dictionary<PeerId, string> keys) => new JsonTree()
        .Add("name", stream.Name).Add("type", stream.Type).Add("trouble", Unless0((int)verdict.LevelOf(stream.Id)))
        .Add("rate", Calm(stream.Rate)).Add("bytes", Calm(stream.Bytes)).Add("missed", Calm(stream.Missed))
        .AddJson("producers", JsonTree.List(stream.Producers.Select(node => keys[node])))
        .Add("consumers", JsonTree.Of(
            stream.Consumers.Where(consumer => keys.ContainsKey(consumer.Node)),
            consumer => keys[consumer.Node],
            static consumer => new JsonTree().Add("taken", Calm(consumer.Taken)).Add("behind", Calm(Unless0(consumer.Behind))).Add("missed", Calm(Unless0(consumer.Missed)))));

    /// <summary>
    /// Encodes the paths from one node: the round-trip time in ms if direct, that time in an array if relayed, or the reason for a failure.
    /// </summary>
    private static JsonTree TreeOf(IEnumerable<PathView> paths, Dictionary<PeerId, string> keys)
    {
        var tree = new JsonTree();
        foreach (var path in paths)
        {
            var time = JsonTree.Number(Calm(path.Rtt.TotalMilliseconds));
            tree.AddJson(keys[path.To], path.State switch
            {
                ContactState.Direct => time,
                ContactState.Relayed => JsonTree.List([time]),
                _ => JsonTree.Text(path.Why == Silence.NoAnswer ? "no answer" : Words.Reason(path.Why)),
            });
        }

        return tree;
    }

    /// <summary>Builds the whole document, in which nodes are keyed by <see cref="NodeView.Number"/>.</summary>
    private JsonTree DocumentOf(Picture picture)
    {
        var (verdict, keys) = (picture.Verdict, picture.Nodes.ToDictionary(static node => node.Id, static node => Key(node.Number)));
        return new JsonTree()
            .Add("at", picture.At).Add("network", picture.Network.Name ?? picture.Network.ToString("S", null)).Add("seenFrom", picture.SeenFrom).Add("here", here)
            .Add("settled", picture.IsSettled ? 1 : 0).Add("sentence", verdict.Sentence).Add("quietSince", verdict.Level == Level.Well ? picture.QuietSince : null)
            .Add("problems", JsonTree.Of(verdict.Problems.Concat(verdict.Notices).Index(), static problem => Key(problem.Index), static problem => TreeOf(problem.Item)))
            .Add("nodes", JsonTree.Of(picture.Nodes, node => keys[node.Id], node => TreeOf(node, verdict)))
            .Add("paths", JsonTree.Of(picture.Paths.GroupBy(static path => path.From), from => keys[from.Key], from => TreeOf(from, keys)))
            .Add("groups", JsonTree.Of(picture.Groups, static group => group.Id.ToString("S", null), group => TreeOf(group, verdict, keys)))
            .Add("streams", JsonTree.Of(picture.Streams, static stream => stream.Id.ToString("S", null), stream => TreeOf(stream, verdict, keys)))
            .Add("jobs", JsonTree.Of(
                picture.Groups.SelectMany(static queue => queue.Queue?.ConsumerGroups.Index() ?? [], static (queue, group) => (queue, group)),
                static row => $"{row.queue.Id:S}/{Key(row.group.Index)}",
                static row => TreeOf(row.queue.Name, row.group.Item)))
            .Add("events", JsonTree.Of(picture.Digest, static item => Key(item.Number), TreeOf));
    }
}
