using System.Text.Json;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Real processes discover each other through one seed node, detect departures, and survive the loss of the seed node.</summary>
[Collection("many processes")] // two cores can run only one such test at a time
[Slow]
public sealed class DiscoveryTests
{
    private const string Network = "e2e-discovery";
    private const int Others = 11;

    private static readonly string[] Intervals = ["--purge-after", "20s", "--announce-interval", "5s"];

    /// <summary>Disables profile-guided optimization, which only slows down processes that run for a few seconds.</summary>
    private static readonly Dictionary<string, string> ShortLived = new(StringComparer.Ordinal) { ["DOTNET_TieredPGO"] = "0" };

    [Fact]
    public async Task Twelve_processes_discover_each_other_and_detect_departures_and_restarts()
    {
        // The system could assign an ephemeral port to another socket while this node restarts.
        var bootstrap = Bootstrap($"127.0.0.1:{FreePorts.Udp(1) + 1}");
        var nodes = new List<ToolProcess>();
        var gone = new List<ToolProcess>();
        try
        {
            var address = await bootstrap.AddressAsync();
            for (var i = 0; i < Others; i++)
                nodes.Add(Watcher(address));
            var ids = new Dictionary<ToolProcess, string> { [bootstrap] = IdOf(address) };
            foreach (var node in nodes)
                ids[node] = IdOf(await node.AddressAsync());

            await WaitForAllListedAsync(nodes, ids);
            foreach (var node in nodes)
                await bootstrap.ErrorsContainAsync($"Discovered {ids[node][..10]}");

            // After a crash, every node removes the peer when its peer entry expires.
            var victim = Take(nodes, 3, gone);
            victim.Kill();
            await WaitForRemovalAsync(nodes, ids, victim);

            // A graceful shutdown is announced, and the peer that crashed earlier does not block it.
            var leaver = Take(nodes, 5, gone);
            leaver.Interrupt();
            await WaitForRemovalAsync(nodes, ids, leaver);
            Assert.Equal(0, await leaver.ExitAsync());

            // The first node comes back with the same key and address; nobody else is restarted.
            var before = nodes.ConvertAll(node => View(node.Output).GetValueOrDefault(ids[bootstrap]));
            bootstrap.Kill();
            await bootstrap.DisposeAsync();
            ids.Remove(bootstrap);
            bootstrap = Bootstrap(address[(address.IndexOf('@', StringComparison.Ordinal) + 1)..]);
            Assert.Equal(address, await bootstrap.AddressAsync());
            ids[bootstrap] = IdOf(address);
            for (var i = 0; i < nodes.Count; i++)
            {
                var old = before[i];
                await nodes[i].OutputAsync(
                    output => View(output).TryGetValue(ids[bootstrap], out var started) && started != old,
                    "the new run of the bootstrap node");
                await bootstrap.ErrorsContainAsync($"Discovered {ids[nodes[i]][..10]}");
            }

            await WaitForAllListedAsync(nodes, ids);
        }
        finally
        {
            await bootstrap.DisposeAsync();
            foreach (var node in nodes.Concat(gone))
                await node.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_node_that_knows_only_the_bootstrap_node_finds_a_third_one_and_lists_it()
    {
        await using var bootstrap = Bootstrap("127.0.0.1:0");
        var address = await bootstrap.AddressAsync();
        await using var third = ToolProcess.Mosaik(
            ["sub", "--network", Network, "--stream", "lines", "--peer", address, "--listen", "127.0.0.1:0"]);
        var thirdId = IdOf(await third.AddressAsync());
        await bootstrap.ErrorsContainAsync($"Discovered {thirdId[..10]}");

        await using var watcher = Watcher(address);
        await watcher.OutputAsync(output => View(output).ContainsKey(thirdId), "the third node to be listed");
        var peer = Lines(watcher.Output).Last(line => line.GetProperty("id").ValueEquals(thirdId));
        Assert.Empty(peer.GetProperty("streams").EnumerateArray());
        Assert.Single(peer.GetProperty("addresses").EnumerateArray());

        await using var json = ToolProcess.Mosaik("peers", "--network", Network, "--peer", address, "--wait", "300s", "--json");
        Assert.Equal(0, await json.ExitAsync());
        var first = Assert.Single(Lines(json.Output), line => line.GetProperty("id").ValueEquals(IdOf(address)));
        Assert.Single(first.GetProperty("tags").EnumerateArray());
        Assert.False(first.TryGetProperty("event", out _));

        await using var table = ToolProcess.Mosaik("peers", "--network", Network, "--peer", address, "--wait", "300s");
        Assert.Equal(0, await table.ExitAsync());
        Assert.StartsWith("ID ", table.Output, StringComparison.Ordinal);
        Assert.Contains(IdOf(address)[..10], table.Output, StringComparison.Ordinal);
    }

    private static ToolProcess Bootstrap(string listen) => ToolProcess.Mosaik(
        ShortLived, ["bootstrap", "--network-id", Network, "--secret", "e2e bootstrap", "--listen", listen, .. Intervals]);

    private static ToolProcess Watcher(string peer) => ToolProcess.Mosaik(
        ShortLived,
        ["peers", "--network", Network, "--peer", peer, "--listen", "127.0.0.1:0", "--watch", "--json", .. Intervals]);

    private static string IdOf(string address) => address[..address.IndexOf('@', StringComparison.Ordinal)];

    private static ToolProcess Take(List<ToolProcess> nodes, int index, List<ToolProcess> gone)
    {
        var node = nodes[index];
        nodes.RemoveAt(index);
        gone.Add(node);
        return node;
    }

    private static async Task WaitForAllListedAsync(List<ToolProcess> nodes, Dictionary<ToolProcess, string> ids)
    {
        foreach (var node in nodes)
        {
            var expected = ids.Where(p => p.Key != node).Select(static p => p.Value).ToHashSet(StringComparer.Ordinal);
            await node.OutputAsync(output => expected.SetEquals(View(output).Keys), $"the {expected.Count} others to be listed");
        }
    }

    private static async Task WaitForRemovalAsync(List<ToolProcess> nodes, Dictionary<ToolProcess, string> ids, ToolProcess gone)
    {
        ids.Remove(gone, out var id);
        foreach (var node in nodes)
            await node.OutputAsync(output => !View(output).ContainsKey(id!), $"{id} to be gone"); // the dictionary contained it
    }

    /// <summary>Replays the output of <c>peers --watch --json</c>, and returns the current peers with their start times.</summary>
    private static Dictionary<string, string> View(string output)
    {
        var view = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var line in Lines(output))
        {
            var id = line.GetProperty("id").GetString()!; // every line has one
            if (line.GetProperty("event").ValueEquals("removed"))
                view.Remove(id);
            else
                view[id] = line.GetProperty("started").GetString()!; // every listed peer has one
        }

        return view;
    }

    private static IEnumerable<JsonElement> Lines(string output) =>
        output[..(output.LastIndexOf('\n') + 1)].Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => JsonElement.Parse(line));
}
