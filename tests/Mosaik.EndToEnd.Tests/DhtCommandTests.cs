using System.Net;
using Mosaik.Mainline;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Runs <c>mosaik dht</c> against nodes that found each other through a DHT on loopback.</summary>
[Slow]
public sealed class DhtCommandTests
{
    [Theory]
    [InlineData("shared", "/12 peers"), InlineData("slots", "/16 slots occupied")]
    public async Task It_lists_the_nodes_in_the_dht_and_their_health(string scheme, string places)
    {
        await using var server = OpenServer();
        var dht = server.LocalEndPoint.ToString();
        string[] arguments = ["--network", "e2e-dht", "--stream", "s", "--listen", "127.0.0.1:0", "--dht", dht, "--dht-scheme", scheme];
        await ListAsync(dht, scheme, ["summary: 0" + places]);

        await using var first = ToolProcess.Mosaik(["sub", .. arguments]);
        await using var second = ToolProcess.Mosaik(["sub", .. arguments]);
        string one = await first.AddressAsync(), other = await second.AddressAsync();
        var both = await ListAsync(
            dht, scheme, ["summary: 2" + places, "2 healthy, 0 unhealthy", ": " + one.Split('@')[0], ": " + other.Split('@')[0]]);
        Assert.Contains("status   : healthy (uptime: ", both, StringComparison.Ordinal);
        Assert.Contains($"address  : {one.Split('@')[1]}", both, StringComparison.Ordinal);

        // The DHT record of a killed node remains for a while.
        second.Kill();
        Assert.NotEqual(0, await second.ExitAsync());
        await ListAsync(dht, scheme, ["1 healthy, 1 unhealthy", "unhealthy (no answer within 10 s)"]);
        await using var list = ToolProcess.Mosaik("dht", "--network", "e2e-dht", "--dht", dht, "--scheme", scheme, "--no-check-status");
        await list.ExitAsync();
        Assert.DoesNotContain("healthy", list.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_bootstrap_sample_publishes_its_address()
    {
        await using var server = OpenServer();
        var dht = server.LocalEndPoint.ToString();
        await using var sample = ToolProcess.Sample("Bootstrap", "--network-id", "e2e-dht", "--listen", "127.0.0.1:0", "--dht", dht, "--rust-compatible");
        await ListAsync(dht, "shared", ["1 healthy, 0 unhealthy"]);
    }

    [Fact]
    public async Task A_node_behind_a_relay_is_healthy_only_if_the_relay_is_specified()
    {
        await using var server = OpenServer();
        var dht = server.LocalEndPoint.ToString();
        await using var relay = ToolProcess.Mosaik("relay", "--listen", "127.0.0.1:0", "--no-stun");
        await relay.ErrorsContainAsync("Open to: all nodes");
        var url = relay.Errors.Split('\n').Single(static l => l.StartsWith("http://127.0.0.1:", StringComparison.Ordinal));
        await using var node = ToolProcess.Mosaik(
            "sub", "--network", "e2e-dht", "--stream", "s", "--dht", dht, "--relay", url, "--relay-only");
        await ListAsync(dht, "shared", ["0 healthy, 1 unhealthy"], "--timeout", "1s");
        await ListAsync(dht, "shared", ["1 healthy, 0 unhealthy"], "--relay", url);
    }

    [Fact]
    public async Task A_dht_that_does_not_answer_is_a_failure()
    {
        using var silent = FreePorts.Silent();
        await using var tool = ToolProcess.Mosaik("dht", "--network", "e2e-dht", "--dht", $"{silent.LocalEndPoint}");
        Assert.Equal(1, await tool.ExitAsync());
        Assert.Contains("no DHT node answers", tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("dht --dht 127.0.0.1:1", "--network")]
    [InlineData("dht --network n", "--dht is required")]
    [InlineData("dht --network n --dht 127.0.0.1:1 --scheme other", "other")]
    [InlineData("dht --network n --dht 127.0.0.1:1 --check-status --no-check-status", "cannot be used together")]
    [InlineData("dht --network n --dht 127.0.0.1:1 --timeout soon", "--timeout")]
    public async Task Usage_errors_exit_2_with_one_line(string arguments, string mentions)
    {
        var tool = await ToolCall.RunAsync(arguments.Split(' '));
        Assert.Equal(2, tool.ExitCode);
        Assert.DoesNotContain('\n', tool.Errors);
        Assert.Contains(mentions, tool.Errors, StringComparison.Ordinal);
    }

    /// <summary>
    /// Repeats the command until its output contains all <paramref name="texts"/>. Nodes need a few seconds to publish to the DHT, and on a
    /// busy machine a response may time out.
    /// </summary>
    private static async Task<string> ListAsync(string dht, string scheme, string[] texts, params string[] more)
    {
        var last = "";
        for (var patience = DateTime.UtcNow + BusyMachine.Timeout; DateTime.UtcNow < patience; await Task.Delay(500))
        {
            await using var list = ToolProcess.Mosaik(["dht", "--network", "e2e-dht", "--dht", dht, "--scheme", scheme, .. more]);
            var code = await list.ExitAsync();
            last = $"{code}: {list.Errors}\n{list.Output}";
            if (code == 0 && Array.TrueForAll(texts, text => list.Output.Contains(text, StringComparison.Ordinal)))
                return list.Output;
        }

        throw new TimeoutException($"no list with {string.Join(" and ", texts)}, but\n{last}");
    }

    private static DhtNode OpenServer() => new(new DhtOptions
    {
        BindEndPoint = new IPEndPoint(IPAddress.Loopback, 0),
        Settings = new DhtSettings { IsServer = true },
    });
}
