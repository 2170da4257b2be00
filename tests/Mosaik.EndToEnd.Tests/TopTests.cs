using System.Diagnostics;
using System.Net;
using System.Text.Json;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Runs <c>mosaik top</c> against a running network.</summary>
[Slow]
public sealed class TopTests
{
    private const string NetworkName = "e2e-places";

    [Fact]
    public async Task One_picture_shows_nodes_and_a_collection()
    {
        await using var first = ToolProcess.Mosaik("bootstrap", "--network", "e2e-top", "--listen", "127.0.0.1:0");
        var address = await first.AddressAsync();
        await using var member = ToolProcess.Mosaik(
            "map", "watch", "prices", "--member", "--network", "e2e-top", "--listen", "127.0.0.1:0", "--peer", address);
        var own = await member.AddressAsync();
        await using var write = ToolProcess.Mosaik(
            "map", "set", "prices", "ETH", "1", "--network", "e2e-top", "--listen", "127.0.0.1:0", "--peer", address, "--wait", "300s");
        Assert.Equal(0, await write.ExitAsync());

        await using var json = ToolProcess.Mosaik(Top(address, "--once", "--json", "--name", "prices"));
        Assert.Equal(0, await json.ExitAsync());
        using var picture = JsonDocument.Parse(json.Output);
        var ids = picture.RootElement.GetProperty("nodes").EnumerateArray().Select(n => n.GetProperty("id").GetString()).ToArray();
        Assert.Contains(address.Split('@')[0], ids);
        Assert.Contains(own.Split('@')[0], ids);
        var map = Assert.Single(picture.RootElement.GetProperty("collections").EnumerateArray());
        Assert.Equal(("prices: Map<String, String>", 1), (map.GetProperty("name").GetString(), map.GetProperty("items").GetInt32()));
        Assert.Equal("prices", map.GetProperty("label").GetString());
        Assert.Equal(own.Split('@')[0], map.GetProperty("leader").GetString());

        await using var text = ToolProcess.Mosaik(Top(address));
        Assert.Equal(0, await text.ExitAsync());
        Assert.Contains("NODES", text.Output, StringComparison.Ordinal);
        Assert.Contains("Map<String, String>", text.Output, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', text.Output);
    }

    [Fact]
    public async Task An_empty_network_fails_with_one_line()
    {
        await using var tool = ToolProcess.Mosaik("top", "--network", "nobody here", "--once", "--wait", "300ms");
        Assert.Equal(1, await tool.ExitAsync());
        Assert.Contains("no peer was found within 300 ms", tool.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(50)]
    [InlineData(120)]
    public async Task A_terminal_of_any_width_shows_a_change_on_another_node(int width)
    {
        var network = $"e2e-top-{width}";
        await using var first = ToolProcess.Mosaik("bootstrap", "--network", network, "--listen", "127.0.0.1:0");
        var address = await first.AddressAsync();
        await using var member = ToolProcess.Mosaik(
            "map", "watch", "prices", "--member", "--network", network, "--listen", "127.0.0.1:0", "--peer", address);
        await member.AddressAsync();
        await using var terminal = await Terminal.OpenAsync(
            width, "dotnet", Programs.Tool, "top", "--network", network, "--listen", "127.0.0.1:0", "--peer", address);
        await terminal.WaitForTextAsync("The network is healthy.", "COLLECTIONS", "prices      0");
        await using var write = ToolProcess.Mosaik(
            "map", "set", "prices", "ETH", "1", "--network", network, "--listen", "127.0.0.1:0", "--peer", address, "--wait", "300s");
        Assert.Equal(0, await write.ExitAsync());
        var screen = await terminal.WaitForTextAsync("prices      1");
        Assert.All(screen.Split('\n'), line => Assert.InRange(line.Length, 0, width));
        await terminal.PressAsync("e");
        await terminal.WaitForTextAsync("EVENTS", " became the leader of 'prices'");
        await terminal.PressAsync("q");
        await terminal.WaitForExitAsync();
    }

    [Theory]
    [InlineData("top")]
    [InlineData("sub --rust-compatible --stream s --stats > /dev/null")]
    public async Task Closing_the_terminal_stops_a_command_gracefully(string command)
    {
        var code = Path.GetTempFileName();
        var words = command.Split(' ', 2);
        var run = $"dotnet \"$0\" {words[0]} --network e2e-closed --listen 127.0.0.1:0 {words.ElementAtOrDefault(1)} < /dev/tty";

        // Only the shell receives SIGHUP, so the script forwards it to the job, and repeats the wait that the signal interrupts.
        var script = $"{run} & job=$!; trap \"kill -HUP $job\" HUP; "
            + $"until wait $job; code=$?; [ $code -ne 129 ]; do :; done; echo code $code > {code}";
        var tool = Programs.Tool;
        await using (var terminal = await Terminal.OpenAsync(80, "sh", "-c", script, tool))
            await terminal.WaitForTextAsync(command == "top" ? "network" : "@127.0.0.1:");
        var began = Stopwatch.GetTimestamp();
        while (new FileInfo(code).Length == 0)
        {
            Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, "the command does not end");
            await Task.Delay(100, TestContext.Current.CancellationToken);
        }

        Assert.Equal("code 0\n", await File.ReadAllTextAsync(code, TestContext.Current.CancellationToken));
        File.Delete(code);
    }

    [Theory]
    [InlineData("top", "ended with 0"), InlineData("peers --watch", "+ ")]
    public async Task A_dumb_terminal_gets_plain_output(string command, string text)
    {
        await using var node = await StartAsync();
        var script = $"TERM=dumb dotnet \"$0\" {command} --wait 300s -n '{NetworkName}' -l 127.0.0.1:0 -p {node.Local.Address}; echo ended with $?; read line";
        await using var terminal = await Terminal.OpenAsync(120, "sh", "-c", script, Programs.Tool);
        await terminal.WaitForTextAsync(text, node.Local.Id.ToString("S"));
    }

    [Fact]
    public async Task A_live_table_with_more_peers_than_lines_does_not_scroll()
    {
        await using Network first = await StartAsync(), second = await StartAsync(), third = await StartAsync();
        await second.SyncWithAsync(first.Local.Address, TestContext.Current.CancellationToken);
        await third.SyncWithAsync(first.Local.Address, TestContext.Current.CancellationToken);
        await using var terminal = await Terminal.OpenAsync(
            120, 6,
            [
                "dotnet", Programs.Tool, "peers", "--watch", "--network", NetworkName,
                "--listen", "127.0.0.1:0", "--peer", first.Local.Address.ToString(),
            ]);
        await terminal.WaitForTextAsync("3 peers in network", "(2 shown)", "ADDRESS");
    }

    [Fact]
    public async Task Status_events_and_peers_report_a_node_whose_process_has_exited()
    {
        await using Network first = await StartAsync("first"), second = await StartAsync("<second>");
        await second.SyncWithAsync(first.Local.Address, TestContext.Current.CancellationToken);
        string[] options = ["--network", NetworkName, "--listen", "127.0.0.1:0", "--peer", first.Local.Address.ToString(), "--wait", "300s"];
        await UntilAsync(["status", .. options], 0, "The network is healthy.");
        await using var events = ToolProcess.Mosaik(["events", "--follow", "--node-name", "listener", .. options]);
        await events.OutputAsync(static output => output.Contains("<second> joined.", StringComparison.Ordinal), "an event from before it began");

        second.Abort();
        await second.Completion;
        await events.OutputAsync(static output => output.Contains("! <second> stopped answering.", StringComparison.Ordinal), "the silence");
        var status = await UntilAsync(["status", "--json", .. options], 3, "so the process has exited");
        using var verdict = JsonDocument.Parse(status.Output);
        Assert.Equal("<second> does not answer.", verdict.RootElement.GetProperty("summary").GetString());
        var problem = verdict.RootElement.GetProperty("problems")[0];
        Assert.All([verdict.RootElement, problem], static part => Assert.Equal("degraded", part.GetProperty("health").GetString()));
        Assert.StartsWith("Restart <second>.", problem.GetProperty("fix").GetString(), StringComparison.Ordinal);
        await using var peers = ToolProcess.Mosaik(["peers", .. options]);
        Assert.Equal(0, await peers.ExitAsync());
        Assert.Matches($"{second.Local.Id:S} +<second> +- +- +- +- .* no answer since ", peers.Output);

        // Polls, because on a busy machine other nodes can briefly time out and be reported too.
        static async Task<ToolCall> UntilAsync(string[] arguments, int code, string text)
        {
            var began = Stopwatch.GetTimestamp();
            while (true)
            {
                var call = await ToolCall.RunAsync(arguments);
                if (call.ExitCode == code && call.Output.Contains(text, StringComparison.Ordinal) && !call.Output.Contains("requests time out", StringComparison.Ordinal))
                    return call;
                Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, $"still {call}");
            }
        }
    }

    private static ValueTask<Network> StartAsync(string? name = null) => ProtocolNode.StartAsync(
        NetworkName, new NetworkOptions { Name = name, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] }, TestContext.Current.CancellationToken);

    private static string[] Top(string address, params string[] options) =>
        ["top", "--network", "e2e-top", "--listen", "127.0.0.1:0", "--peer", address, "--wait", "300s", .. options];
}

/// <summary>Runs a program in a tmux terminal.</summary>
internal sealed class Terminal : IAsyncDisposable
{
    private readonly string _socket = $"mosaik-{Environment.ProcessId}-{Guid.NewGuid():N}";

    public static Task<Terminal> OpenAsync(int width, params string[] command) => OpenAsync(width, 30, command);

    public static async Task<Terminal> OpenAsync(int width, int height, string[] command)
    {
        Assert.SkipWhen(!File.Exists("/usr/bin/tmux"), "needs a terminal: apt-get install tmux");
        var terminal = new Terminal();
        await terminal.TmuxAsync(["new-session", "-d", "-x", $"{width}", "-y", $"{height}", .. command]);
        return terminal;
    }

    /// <summary>Waits until the screen shows all <paramref name="texts"/>.</summary>
    public async Task<string> WaitForTextAsync(params string[] texts)
    {
        var began = Stopwatch.GetTimestamp();
        while (true)
        {
            var (_, screen) = await TmuxAsync("capture-pane", "-p");
            if (texts.All(text => screen.Contains(text, StringComparison.Ordinal)))
                return screen;
            Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, $"the terminal does not show {string.Join(" and ", texts)}:\n{screen}");
            await Task.Delay(100);
        }
    }

    public Task PressAsync(string key) => TmuxAsync("send-keys", key);

    /// <summary>Waits until the program has exited, which closes the terminal.</summary>
    public async Task WaitForExitAsync()
    {
        var began = Stopwatch.GetTimestamp();
        while ((await TmuxAsync("has-session")).Code == 0)
        {
            Assert.True(Stopwatch.GetElapsedTime(began) < BusyMachine.Timeout, "the program does not end");
            await Task.Delay(100);
        }
    }

    public async ValueTask DisposeAsync() => await TmuxAsync("kill-server");

    private async Task<(int Code, string Output)> TmuxAsync(params string[] arguments)
    {
        var start = new ProcessStartInfo("/usr/bin/tmux", ["-L", _socket, "-f", "/dev/null", .. arguments])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var tmux = Process.Start(start)!; // it exists
        var errors = tmux.StandardError.ReadToEndAsync();
        var output = await tmux.StandardOutput.ReadToEndAsync();
        await errors;
        await tmux.WaitForExitAsync();
        return (tmux.ExitCode, output);
    }
}
