using System.Globalization;
using System.Text.Json.Nodes;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Tests.Monitoring;

/// <summary>The dashboard's feed is small, and its patches add up to the full state.</summary>
/// <remarks>
/// <c>MOSAIK_UI_NODES=200</c> sets the number of nodes. <c>MOSAIK_UI_FEED=FILE</c> saves the messages, which <c>eng/scenarios/dashboard</c>
/// shows in a browser.
/// </remarks>
public sealed class PageFeedTests
{
    private static readonly int Nodes = int.Parse(Environment.GetEnvironmentVariable("MOSAIK_UI_NODES") ?? "20", CultureInfo.InvariantCulture);

    [Fact]
    public void The_page_is_small_and_names_no_other_server()
    {
        var page = string.Concat(Directory.GetFiles(Repository.PathOf("src", "Mosaik.Ui", "Web")).Select(File.ReadAllText));
        Assert.InRange(page.Length, 1, 100_000);
        Assert.DoesNotMatch("https?:|innerHTML|outerHTML|insertAdjacentHTML|document.write", page.Replace("'http://www.w3.org/2000/svg'", "", StringComparison.Ordinal));
    }

    [Fact, Slow]
    public void Messages_have_what_has_changed_and_less_than_100_bytes_for_each_node_on_average()
    {
        using var shop = new WatchedShop(3);
        shop.World.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(1), MaxLatency = TimeSpan.FromMilliseconds(30) };
        shop.World.Run(async () =>
        {
            string[] places = ["ams", "fra", "lon", "nyc", "sgp"];
            var carts = (await shop.StartOrdersAsync())[0];
            (await shop.StartAsync("audit-1", "fra")).Streams.Consume<int>("readings", new() { QueueFullMode = QueueFullMode.DropOldest });
            var sensors = new List<Producer<int>>();
            for (var i = 0; i < Nodes - 4; i++)
                sensors.Add((await shop.StartAsync($"sensor-{places[i % 5]}-{(i / 5) + 1}", places[i % 5])).Streams.Produce<int>("readings"));
            await shop.DelayAsync(3);
            Assert.Equal(Nodes, (await shop.WatchAsync()).Nodes.Count);

            var (feed, messages, document) = (new DashboardFeed(shop.Watcher.History), new List<string>(), new JsonObject());
            for (var i = 0; i <= 40; i++)
            {
                if (i == 15)
                    shop.World.Crash(shop["sensor-lon-1"]);
                sensors.ForEach(sensor => sensor.TrySend(i));
                await carts.SetAsync("apple", i);
                var overview = await shop.Watcher.WaitForNextAsync(default);
                messages.Add(feed.CreateNextMessage(overview));
                Merge(document, Parse(messages[^1]));
                if (i > 0 && messages[^1] != "{}")
                    Assert.Equal(Canonical(Parse(new DashboardFeed([]).CreateNextMessage(overview))), Canonical(document));
            }

            Assert.Equal("sensor-lon-1 does not answer.", (string?)document["summary"]);
            Assert.DoesNotContain(messages.Skip(1), message => message.Contains(shop["orders-1"].Local.Id.ToString(), StringComparison.Ordinal));
            TestContext.Current.TestOutputHelper?.WriteLine($"first {messages[0].Length}, average {messages.Average(static m => m.Length):0}, largest later {messages.Skip(1).Max(static m => m.Length)}");
            Assert.InRange(messages.Average(static message => message.Length), 1, 100 * Nodes);
            if (Environment.GetEnvironmentVariable("MOSAIK_UI_FEED") is { } file)
                File.WriteAllLines(file, messages);
        });
    }

    private static JsonObject Parse(string message) => Assert.IsType<JsonObject>(JsonNode.Parse(message));

    private static string Canonical(JsonNode? node) => node is JsonObject tree
        ? $"{{{string.Join(',', tree.Where(static m => m.Key != "history").OrderBy(static m => m.Key, StringComparer.Ordinal).Select(static m => $"{m.Key}:{Canonical(m.Value)}"))}}}"
        : node?.ToJsonString() ?? "null";

    /// <summary>Applies a JSON merge patch (RFC 7396).</summary>
    private static void Merge(JsonObject into, JsonObject patch)
    {
        foreach (var (key, value) in patch)
        {
            if (value is null)
                into.Remove(key);
            else if (value is JsonObject inner && into[key] is JsonObject known)
                Merge(known, inner);
            else
                into[key] = value.DeepClone();
        }
    }
}
