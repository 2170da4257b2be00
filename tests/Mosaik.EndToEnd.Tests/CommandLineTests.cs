using System.Net.Sockets;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Usage errors, identities and the quick start sample.</summary>
public sealed class CommandLineTests
{
    [Theory]
    [InlineData("pub --stream s", "--network")]
    [InlineData("pub --network n", "--stream")]
    [InlineData("sub --network n --stream s --count none", "--count")]
    [InlineData("sub --network n --stream s --count 0", "--count")]
    [InlineData("pub --network n --stream s --peer nonsense", "nonsense")]
    [InlineData("sub --network n --stream s --nope", "--nope")]
    [InlineData("sub --network n --stream s --queue 0", "--queue")]
    [InlineData("pub --network n --stream s --lagging perhaps", "perhaps")]
    [InlineData("pub --network n --stream s --buffer none", "--buffer")]
    [InlineData("pub --network n --stream s --max-subscribers 0", "--max-subscribers")]
    [InlineData("pub --network n --stream s --stall now", "--stall")]
    [InlineData("pub --network n --stream s --buffer-bytes 0", "--buffer-bytes")]
    [InlineData("pub --network n --stream s --wait-for 0", "--wait-for")]
    [InlineData("pub --network n --stream s --wait-for 3 --max-subscribers 2", "--max-subscribers")]
    [InlineData("ui --network n --port 70000", "from 0 to 65535")]
    [InlineData("sub --network n --stream s --backoff soon", "--backoff")]
    [InlineData("sub --network n --stream s --backoff 00:30", "Write 00m30s or 00h30m")]
    [InlineData("sub --network n --stream s --backoff 5s --max-backoff 1s", "--max-backoff")]
    [InlineData("peers --network \"n\"", "--network: The value is enclosed in quotation marks")]
    [InlineData("peers --network n --tag \r", "--tag: The value is empty")]
    [InlineData("peers --network n --peer ,", "--peer must not be empty")]
    [InlineData("peers --network n --peer 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29@0.0.0.0:7001", "is a wildcard address")]
    [InlineData("peers --network n --relay-token schlüssel", "printable ASCII")]
    [InlineData("peers --network n --wait \e[31m\u202E", "--wait \"[31m\" is not a duration")] // the parser trims invisible characters
    [InlineData("pub --network n --stream s --buffer-bytes \e[31m\u202E", "'\uFFFD[31m\uFFFD'")]
    [InlineData("id --secret a --secret-file b", "cannot be used together")]
    [InlineData("id --secret-file no-such-file", "--secret-file no-such-file: ")]
    [InlineData("map dump m --network n --key f64", "f64")]
    [InlineData("queue dump q --network n --priority f64", "f64")]
    [InlineData("set dump s --network n --value f64", "not supported for the elements of a set")]
    [InlineData("set add paths /?", "--network")]
    [InlineData("frobnicate", "frobnicate")]
    [InlineData("pub --network n --stream s --listen 7001", "0.0.0.0:7001")]
    [InlineData("peers", "--network")]
    [InlineData("peers --network n --wait soon", "--wait")]
    [InlineData("bootstrap -q -v", "-q and -v")]
    [InlineData("bootstrap --quiet --verbose", "-q and -v")]
    [InlineData("bootstrap --peers junk", "junk")]
    [InlineData("bootstrap --purge-after 20s", "--announce-interval")]
    [InlineData("bootstrap --announce-interval 0", "--announce-interval")]
    public async Task Usage_errors_exit_2_with_one_helpful_line(string arguments, string mentions)
    {
        var tool = await ToolCall.RunAsync(arguments.Split(' '));
        Assert.Equal(2, tool.ExitCode);
        Assert.DoesNotContain('\n', tool.Errors);
        Assert.Contains(mentions, tool.Errors, StringComparison.Ordinal);
        Assert.Contains("--help", tool.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Help_shows_values_in_their_accepted_form()
    {
        var tool = await ToolCall.RunAsync("pub", "--help");
        Assert.Equal(0, tool.ExitCode);
        Assert.Contains("--lagging <slow|disconnect|skip>", tool.Output, StringComparison.Ordinal);
        Assert.Contains("--peer <ID@HOST:PORT>", tool.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("[default:", tool.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("LOGGING", "loud")]
    [InlineData("QUIET", "perhaps")]
    [InlineData("NO_RELAY", "perhaps")]
    [InlineData("PEERS", "nobody")]
    [InlineData("PURGE_AFTER", "later")]
    [InlineData("LISTEN", "here")]
    public async Task A_wrong_variable_of_a_bootstrap_node_is_a_usage_error(string variable, string value)
    {
        var tool = await ToolCall.RunAsync(Bootstrap((variable, value)), ["bootstrap"]);
        Assert.Equal(2, tool.ExitCode);
        Assert.Contains("MOSAIK_BOOTSTRAP_" + variable, tool.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', tool.Errors);
        Assert.Contains(value, tool.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_usage_error_does_not_reveal_the_secret_of_a_bootstrap_node()
    {
        var tool = await ToolCall.RunAsync(Bootstrap(("SECRET", "s3cret")), ["bootstrap", "--network-id"]);
        Assert.Equal(2, tool.ExitCode);
        Assert.Contains("--network-id", tool.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", tool.Errors, StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task A_bootstrap_node_reads_every_option_from_the_environment_and_the_command_line_overrides_it()
    {
        var peer = new string('0', 63) + "1";
        var id = await ToolCall.RunAsync("id", "--secret", "first");
        Assert.Equal(0, id.ExitCode);
        var other = id.Output.Trim();
        using Socket silent = FreePorts.Silent(), silentToo = FreePorts.Silent();
        var addresses = $"{silent.LocalEndPoint},{silentToo.LocalEndPoint}";
        await using var node = ToolProcess.Mosaik(
            Bootstrap(
                ("SECRET", "first"), ("NETWORK_ID", peer), ("PEERS", $"{other}@{addresses}"), ("TAGS", "@one, two"),
                ("LISTEN", "127.0.0.1:0"), ("RELAY_ONLY", "true"), ("NO_RELAY", "true"), ("LOGGING", "debug"), ("PURGE_AFTER", "1m"),
                ("ANNOUNCE_INTERVAL", "10s"), ("QUIET", "")),
            "bootstrap", "--secret", "second");
        Assert.DoesNotContain(other + "@", await node.AddressAsync(), StringComparison.Ordinal);
        Assert.Contains("@127.0.0.1:", await node.AddressAsync(), StringComparison.Ordinal);
        await node.ErrorsContainAsync("Relays: disabled");
        Assert.Contains($"Network id: {peer}", node.Errors, StringComparison.Ordinal);
        Assert.Contains("Tags: @one = ", node.Errors, StringComparison.Ordinal);
        Assert.Contains(", two = ", node.Errors, StringComparison.Ordinal);
        Assert.Contains($"Bootstrap peers: {other}@{addresses}", node.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("random", node.Errors, StringComparison.Ordinal);
        node.Interrupt();
        Assert.Equal(0, await node.ExitAsync());
    }

    [Fact]
    public async Task Listing_the_peers_of_an_empty_network_fails_with_one_line()
    {
        var tool = await ToolCall.RunAsync("peers", "--network", "nobody here", "--wait", "300ms");
        Assert.Equal(1, tool.ExitCode);
        Assert.EndsWith("no peer was found within 300 ms; give a seed node with --peer, or search the local network with --mdns", tool.Errors, StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task A_peer_is_found_by_the_name_of_its_host()
    {
        await using var node = ToolProcess.Mosaik("bootstrap", "--network", "e2e-names", "--listen", "127.0.0.1:0");
        var address = await node.AddressAsync();
        await using var peers = ToolProcess.Mosaik(
            "peers", "--network", "e2e-names", "--wait", "300s", "--peer",
            address.Replace("127.0.0.1", "localhost", StringComparison.Ordinal));
        Assert.Equal(0, await peers.ExitAsync());
        Assert.Contains(address[..10], peers.Output, StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task A_wait_of_a_year_is_accepted()
    {
        await using var node = ToolProcess.Mosaik("bootstrap", "--network", "e2e-year", "--listen", "127.0.0.1:0");
        await using var peers = ToolProcess.Mosaik(
            "peers", "--network", "e2e-year", "--listen", "127.0.0.1:0", "--wait", "8760h", "--peer", await node.AddressAsync());
        Assert.True(await peers.ExitAsync() == 0, peers.Errors);
    }

    [Fact, Slow]
    public async Task A_wrong_peer_id_is_reported()
    {
        await using var node = ToolProcess.Mosaik("bootstrap", "--network", "e2e-wrong", "--listen", "127.0.0.1:0");
        var (id, address) = await node.AddressAsync() is var text && text.Split('@') is [var own, var end] ? (own, end) : default;
        var another = await ToolCall.RunAsync("id", "--secret", "another");
        Assert.Equal(0, another.ExitCode);
        await using var mistaken = ToolProcess.Mosaik(
            "peers", "--network", "e2e-wrong", "--peer", $"{another.Output.Trim()}@{address}", "--wait", "1s");
        Assert.Equal(1, await mistaken.ExitAsync());

        // On a busy machine, the command above can give up before its handshake. This one keeps trying.
        await using var watching = ToolProcess.Mosaik(
            "peers", "--watch", "--network", "e2e-wrong", "--peer", $"{another.Output.Trim()}@{address}");
        await watching.ErrorsContainAsync($"found peer {id}");
    }

    [Fact]
    public async Task The_id_of_a_secret_is_its_public_key()
    {
        var hex = await ToolCall.RunAsync("id", "--secret", new string('0', 64));
        Assert.Equal(0, hex.ExitCode);
        Assert.Equal("3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29\n", hex.Output);
    }

    [Fact]
    public async Task A_secret_gives_the_node_its_address()
    {
        var id = await ToolCall.RunAsync("id", "--secret", "a seed text");
        Assert.Equal(0, id.ExitCode);
        await using var node = ToolProcess.Mosaik("sub", "--network", "n", "--stream", "s", "--secret", "a seed text");
        Assert.StartsWith(id.Output.Trim() + "@", await node.AddressAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_identity_can_be_used_again()
    {
        var fresh = await ToolCall.RunAsync("id", "--json");
        Assert.Equal(0, fresh.ExitCode);
        using var json = System.Text.Json.JsonDocument.Parse(fresh.Output);
        var secret = json.RootElement.GetProperty("secret").GetString()!; // printed for a new identity
        var again = await ToolCall.RunAsync("id", "--secret", secret);
        Assert.Equal(0, again.ExitCode);
        Assert.Equal(json.RootElement.GetProperty("id").GetString(), again.Output.Trim());
    }

    private static Dictionary<string, string> Bootstrap(params (string Name, string Value)[] variables) =>
        variables.ToDictionary(static v => "MOSAIK_BOOTSTRAP_" + v.Name, static v => v.Value, StringComparer.Ordinal);
}
