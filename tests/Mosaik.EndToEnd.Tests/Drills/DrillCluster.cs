using System.Text.Json;

namespace Mosaik.EndToEnd.Tests.Drills;

/// <summary>The processes web-1, web-2 and so on, and an operator who knows only what <c>mosaik status</c> says.</summary>
internal sealed class DrillCluster(int replicas, params string[] commonSettings) : IAsyncDisposable
{
    /// <summary>The setting that starts a replica without a data directory.</summary>
    public const string NoVolume = "Volume=none";

    private const string Key = "a key that only the drill has";
    private const int UnusedReplica = 5;

    private readonly int _port = FreePorts.Udp(UnusedReplica);
    private readonly DirectoryInfo _volumes = Directory.CreateTempSubdirectory("mosaik-drill-");
    private readonly SortedDictionary<int, ToolProcess> _running = [];
    private readonly List<ToolProcess> _all = [];

    /// <summary>The warnings and errors of all processes so far.</summary>
    public string Warnings => string.Join('\n', _all.Select(static process => process.Errors)).Trim();

    /// <summary>A peer address at which no process listens.</summary>
    public string ClosedAddress => GetAddress(UnusedReplica);

    public ToolProcess this[int replica] => _running[replica];

    public string GetVolume(int replica) => Path.Combine(_volumes.FullName, $"{replica}");

    public async Task StartAllAsync()
    {
        for (var replica = 1; replica <= replicas; replica++)
            await StartAsync(replica);
        await VerifyAsync();
    }

    /// <summary>Starts a replica, after a graceful shutdown if it is running.</summary>
    public async Task StartAsync(int replica, params string[] settings)
    {
        if (_running.ContainsKey(replica))
            await StopAsync(replica);
        _all.Add(_running[replica] = ToolProcess.Sample(
            new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x10000000" },
            "Mosaik.EndToEnd.Worker",
            [
                "Drill=correct", $"Mosaik:Name=web-{replica}", $"Mosaik:Key={Key}", $"Mosaik:Replicas={replicas}", $"Mosaik:Listen=127.0.0.1:{_port + replica}",
                $"Mosaik:Peers={string.Join(',', Enumerable.Range(1, replicas).Except([replica]).Select(GetAddress))}",
                .. settings.Contains(NoVolume) ? [] : new[] { $"Mosaik:DataDirectory={GetVolume(replica)}" }, .. commonSettings, .. settings,
            ]));
        await this[replica].LinesAsync(1);
    }

    public async Task StopAsync(int replica)
    {
        await this[replica].FeedTextAsync("");
        Assert.True(await this[replica].ExitAsync() == 0, this[replica].Errors);
        _running.Remove(replica);
    }

    public async Task KillAsync(params int[] victims)
    {
        foreach (var replica in victims)
        {
            this[replica].Kill();
            await this[replica].ExitAsync();
            _running.Remove(replica);
        }
    }

    public async Task SendAsync(int replica, params string[] commands)
    {
        var answered = this[replica].Lines + commands.Length;
        await this[replica].WriteLineAsync(string.Join('\n', commands));
        await this[replica].LinesAsync(answered);
    }

    public async Task<string> GetClusterIdSettingAsync()
    {
        var status = await WaitForStatusAsync("bootstrapped", static status => status.TryGetProperty("clusterId", out _));
        return $"Mosaik:ClusterId={status.GetProperty("clusterId")}";
    }

    public async Task RunToolAsync(params string[] words)
    {
        var call = await CallToolAsync(words);
        Assert.True(call.ExitCode == 0, call.ToString());
    }

    /// <summary>Waits until the status names a fault with its cause and fix, follows that fix, and verifies that everything works again.</summary>
    public async Task DiagnoseAsync(string code, string cause, string fix, Func<Task> followFix, string list = "problems")
    {
        var status = await WaitForStatusAsync($"{code}: {cause}: {fix}", status => status.GetProperty(list).EnumerateArray().Any(Matches));
        TestContext.Current.TestOutputHelper?.WriteLine(
            $"{code}: {string.Join(" | ", status.GetProperty(list).EnumerateArray().Select(static p => $"{p.GetProperty("summary")} {p.GetProperty("cause")} {p.GetProperty("fix")}"))}");
        await followFix();
        await VerifyAsync(code);

        bool Matches(JsonElement problem) => problem.GetProperty("code").ValueEquals(code)
            && $"{problem.GetProperty("summary")} {problem.GetProperty("cause")}".Contains(cause, StringComparison.Ordinal)
            && $"{problem.GetProperty("fix")}".Contains(fix, StringComparison.Ordinal);
    }

    /// <summary>Waits until the status is healthy. A write, a current read and a job must then succeed on every replica.</summary>
    public async Task VerifyAsync(string resolvedCode = "")
    {
        await WaitForStatusAsync("healthy", status => status.GetProperty("problems").GetArrayLength() == 0
            && !status.GetProperty("notices").EnumerateArray().Any(notice => notice.GetProperty("code").ValueEquals(resolvedCode)));
        await Task.WhenAll(_running.Keys.Select(replica => SendAsync(replica, "ready", "verify")));
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _all)
            await process.DisposeAsync();
        _volumes.Delete(recursive: true);
    }

    private string GetAddress(int replica) => $"dns:127.0.0.1:{_port + replica}";

    private Task<ToolCall> CallToolAsync(params string[] words) => ToolCall.RunAsync(
        [.. words, "--network", "drill", "--network-key", Key, "--listen", "127.0.0.1:0", "--wait", "120s", .. _running.Keys.SelectMany(replica => new[] { "--peer", GetAddress(replica) })]);

    private async Task<JsonElement> WaitForStatusAsync(string expected, Func<JsonElement, bool> isExpected)
    {
        for (var end = DateTime.UtcNow + BusyMachine.Timeout; ;)
        {
            var call = await CallToolAsync("status", "--json");
            if (call.Output.Length > 0 && JsonElement.Parse(call.Output) is var status && isExpected(status))
                return status;
            Assert.True(DateTime.UtcNow < end && call.ExitCode != 2, $"The status never became \"{expected}\": {call}\n{_all[^1].Errors}");
        }
    }
}
