using System.Buffers;
using System.Globalization;
using System.IO.Compression;
using System.Net;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.RegularExpressions;
using Mosaik.Cli.DataDirectories;
using Mosaik.Cli.Watching;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary><c>mosaik group</c> on the directories of nodes that run in this process.</summary>
public sealed partial class GroupCommandTests : IAsyncLifetime
{
    private const string Name = "vault";
    private const int Block = 4096;

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-group-");
    private readonly List<Network> _running = [];
    private SecretKey? _key;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task Commands_see_the_writes_that_a_power_failure_left_in_the_redo_log()
    {
        var data = PathOf("a");
        await ZipFile.ExtractToDirectoryAsync(Repository.Vectors("data-format-2-redo.zip"), data);
        var files = ContentOf(data);
        var inspected = await SucceedAsync("group", "inspect", "map1", "--data", data);
        Assert.Equal(files, ContentOf(data));

        Assert.Equal(0, (await ToolCall.RunAsync("group", "recover", "map0", "--data", data, "--yes")).ExitCode);
        Assert.False(File.Exists(Path.Combine(data, "redo")));
        Assert.Equal(inspected, await SucceedAsync("group", "inspect", "map1", "--data", data));
    }

    [Fact, Slow]
    public async Task A_collection_is_not_backed_up_while_a_migration_copies_into_it()
    {
        await SetAsync((await StartAsync(Safety.Majority(1), "a"))[0], "key", "value");
        var progress = _running[0].Collections.Register<string>($"{Name}.migration-00000000", new() { Safety = Safety.Majority(1), WriteTimeout = BusyMachine.Timeout });
        await progress.WriteAsync("copying 1 - 0 0");
        await FailAsync("has not finished copying", "group", "backup", Name, PathOf("backup"), "--data", PathOf("a"));
        await progress.WriteAsync("complete 1 - 1 1");
        await SucceedAsync("group", "backup", Name, PathOf("backup"), "--data", PathOf("a"));
    }

    [Fact, Slow]
    public async Task Backups_under_load_have_all_that_was_acknowledged()
    {
        const int keys = 16, writes = 700; // 44 MiB, enough for snapshots and log compaction
        var map = (await StartAsync(Safety.Majority(1), "a"))[0];
        var (padding, acknowledged) = (new string('x', 64 * 1024), new Written(-1, 0));
        await WriteAsync(0);
        var load = Task.Run(async () =>
        {
            for (var i = 1; i < writes; i++)
                await WriteAsync(i);
        });

        var backups = new List<(string File, Written Before)>();
        for (var isLast = false; !isLast;)
        {
            var (before, file) = (Volatile.Read(ref acknowledged), PathOf($"backup-{backups.Count}"));
            isLast = load.IsCompleted;
            var backup = await SucceedAsync("group", "backup", Name, file, "--data", PathOf("a"));
            Assert.InRange(ulong.Parse(Entry().Match(backup).Value, CultureInfo.InvariantCulture), before.Entry, ulong.MaxValue);
            if (backups.Count > 0 && !isLast && backups[^1].Before.Number + 100 > before.Number)
                File.Delete(file);
            else
                backups.Add((file, before));
        }

        await load;
        Assert.Contains("snapshot at entry", await SucceedAsync("group", "inspect", Name, "--data", PathOf("a")), StringComparison.Ordinal);
        Assert.Contains(", running", await SucceedAsync("group", "list", "--data", PathOf("a")), StringComparison.Ordinal);
        await StopAsync();
        foreach (var (file, before) in (ValueTuple<string, Written>[])[backups[(backups.Count - 1) / 2], backups[^1]])
        {
            await SucceedAsync("group", "restore", file, "--data", file + "-node");
            var restored = (await StartAsync(Safety.Majority(1), file + "-node"))[0];
            await SetAsync(restored, "new", "write");
            var numbers = restored.Where(static e => e.Key != "new").Select(static e => int.Parse(e.Value.TrimEnd('x'), CultureInfo.InvariantCulture)).Order().ToList();
            Assert.InRange(numbers[^1], before.Number, writes - 1);
            Assert.Equal(Enumerable.Range(0, numbers[^1] + 1).TakeLast(keys), numbers);
            await StopAsync();
        }

        async Task WriteAsync(int i) => Volatile.Write(ref acknowledged, new Written(i, (await SetAsync(map, $"{i % keys}", $"{i}{padding}")).Value));
    }

    [Fact, Slow]
    public async Task Status_shows_the_cluster_id_and_a_restore_keeps_it()
    {
        await SetAsync((await StartAsync(Safety.Majority(1), "a"))[0], "apples", "12");
        await BusyMachine.UntilAsync(() => File.Exists(PathOf("a/cluster")));
        var id = Assert.NotNull(_running[0].Groups.Context.Cluster.Id);
        await SucceedAsync("group", "backup", Name, PathOf("backup"), "--data", PathOf("a"));
        await StopAsync();

        await SucceedAsync("group", "restore", PathOf("backup"), "--data", PathOf("b"));
        await SetAsync((await StartAsync(Safety.Majority(1), "b"))[0], "pears", "1");
        string[] status = ["status", "--network", "vaults", "--listen", "127.0.0.1:0", "--peer", _running[0].Local.Address.ToString(), "--wait", "120s"];
        Assert.Contains($"(Mosaik:ClusterId) is {id}", (await ToolCall.RunAsync(status)).Output, StringComparison.Ordinal);
        Assert.Contains($"\"clusterId\":\"{id}\"", (await ToolCall.RunAsync([.. status, "--json"])).Output, StringComparison.Ordinal);
    }

    [Fact, Slow]
    public async Task A_lost_quorum_is_reported_and_recovered_from_one_member_or_a_backup()
    {
        var (three, data) = (Safety.Majority(3), PathOf("a"));
        var maps = await StartAsync(three, "a", "b", "c");
        await SetAsync(maps[0], "apples", "12");
        await BusyMachine.UntilAsync(() => maps.All(static map => map.ContainsKey("apples")));
        var id = maps[0].GroupId;
        var members = await StatusAsync(static call => call.ExitCode == 0 && call.Output.Split("flushMs").Length == 4, "--json");
        Assert.All(members.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries), static line => Assert.Contains("\"voter\":true", line, StringComparison.Ordinal));
        await StopAsync();

        Directory.Delete(PathOf("b/groups"), recursive: true);
        Directory.Delete(PathOf("c/groups"), recursive: true);
        maps = await StartAsync(three, "a", "b", "c");
        const string why = "2 of 3 voters restarted without their state";
        var stuck = await StatusAsync(static call => call.Errors.Contains(why, StringComparison.Ordinal));
        Assert.Equal(1, stuck.ExitCode);
        Assert.Contains($"cannot accept writes: {why}", stuck.Output, StringComparison.Ordinal);
        await using (var live = _running[1].Monitor.CreateWatcher(new() { Interval = TimeSpan.FromMilliseconds(100) }))
        {
            await BusyMachine.UntilAsync(() => OverviewRenderer.RenderLines(live.Overview, 80, 24).Any(static line => line.Contains("2 of 3 voters have restarted", StringComparison.Ordinal))
                && OverviewJson.Format(live.Overview).Contains($"\"unavailableReason\":\"{why}", StringComparison.Ordinal));
        }

        await FailAsync("in use by a running node", "group", "recover", Name, "--data", data, "--yes");
        await SucceedAsync("group", "backup", Name, PathOf("backup"), "--data", data);
        await StopAsync();

        await FailAsync("has no log entries for the group", "group", "recover", Name, "--data", PathOf("b"), "--yes");
        var before = ContentOf(data);
        Console.SetIn(new StringReader("yes\n"));
        await FailAsync("does not match the group's id", "group", "recover", Name, "--data", data);
        await FailAsync("use --yes in scripts", "group", "recover", Name, "--data", data);
        Assert.Equal(before, ContentOf(data));
        Console.SetIn(new StringReader($"{id:S}\n"));
        var recovered = await ToolCall.RunAsync("group", "recover", Name, "--data", data);
        Assert.True(recovered.ExitCode == 0, recovered.Errors);
        Assert.Contains("later writes that other members acknowledged will be lost", recovered.Errors, StringComparison.Ordinal);
        await SucceedAsync("group", "restore", PathOf("backup"), "--data", PathOf("d"));

        foreach (var first in (string[])["a", "d"])
        {
            maps = await StartAsync(three, first, first + "2", first + "3");
            await SetAsync(maps[2], "pears", "3");
            await BusyMachine.UntilAsync(() => maps.All(static map => map.Count == 2 && map["apples"] == "12"));
            await StatusAsync(static call => call.ExitCode == 0 && call.Output.Split("\"voter\":true").Length == 4, "--json");
            await StopAsync();
        }
    }

    [Fact]
    public async Task Inspection_changes_nothing_and_corrupted_or_foreign_data_is_rejected()
    {
        var (data, backup, bad, fresh) = (PathOf("a"), PathOf("backup"), PathOf("bad"), PathOf("fresh"));
        await SucceedAsync(
            "map", "set", Name, "apples", "12", "--data", data, "--network", "vaults", "--listen", "127.0.0.1:0", "--member", "--wait", "5m", "--secret", "one");
        var folder = Assert.Single(Directory.GetDirectories(PathOf("a/groups")));
        await File.WriteAllTextAsync(Path.Combine(folder, "next.tmp"), "a start would delete this");
        var before = ContentOf(data);

        using var listed = JsonDocument.Parse(await SucceedAsync("group", "list", "--data", data, "--json"));
        Assert.Equal(
            (Path.GetFileName(folder), "Available", "intact", false),
            (Text("id"), Text("safety"), Text("integrity"), listed.RootElement.GetProperty("running").GetBoolean()));
        Assert.Contains("command of", await SucceedAsync("group", "inspect", Text("id")[..6], "--data", data, "--entries", "1.."), StringComparison.Ordinal);
        await SucceedAsync("group", "backup", Name, backup, "--data", data);
        await FailAsync("never overwrites a file", "group", "backup", Name, backup, "--data", data);
        await FailAsync("has no group 'other'", "group", "backup", "other", bad, "--data", data);
        await FailAsync("needs no quorum", "group", "recover", Name, "--data", data, "--yes");
        await FailAsync("is not empty", "group", "restore", backup, "--data", data);
        await FailAsync("belongs to node", "group", "restore", backup, "--data", data, "--secret", "two");
        await FailAsync($"--data '{data}' belongs to node", "map", "dump", Name, "--data", data, "--network", "vaults", "--secret", "two");
        Assert.Equal(before, ContentOf(data));

        var bytes = await File.ReadAllBytesAsync(backup);
        (byte[] Bytes, string Problem)[] wrong =
        [
            ([], "is not a backup"), ("PK, some archive"u8.ToArray(), "is not a backup"), (bytes[..20], "is truncated"), (bytes[..96], "is truncated"),
            (bytes[..^1], "is truncated"), ([.. bytes, 0], "is corrupted"),
            .. ((int[])[8, 20, 84, 96, 125, 140, bytes.Length / 2, bytes.Length - 1]).Select(at => (Flipped(bytes, at), "is corrupted")),
        ];
        foreach (var (content, problem) in wrong)
        {
            await File.WriteAllBytesAsync(bad, content);
            await FailAsync(problem, "group", "restore", bad, "--data", fresh, "--secret", "one");
        }

        await FailAsync("--secret-file", "group", "restore", backup, "--data", fresh);
        await FailAsync($"the directory '{fresh}' does not exist", "group", "list", "--data", fresh);
        await FailAsync("is not a data directory", "group", "list", "--data", _root.FullName);
        await SucceedAsync("group", "restore", backup, "--data", fresh, "--secret", "one");
        _key = SecretKey.FromText("one");
        var restored = (await StartAsync(Safety.Available, fresh))[0];
        await BusyMachine.UntilAsync(() => restored.TryGetValue("apples", out var count) && count == "12");

        var segment = Assert.Single(Directory.GetFiles(folder, "*.log"));
        var whole = await File.ReadAllBytesAsync(segment);
        var torn = Flipped(whole, (2 * Block) + 20);
        using var overtaken = new ChangingSegment(torn, whole);
        Assert.Equal([.. whole[..(2 * Block)], .. new byte[whole.Length - (2 * Block)]], FrozenDirectory.CopyActiveSegment(new FrozenFile(overtaken.Bytes)).ReadAll());
        await File.WriteAllBytesAsync(segment, torn);
        Assert.Contains("corrupted: batch 2", await SucceedAsync("group", "list", "--data", data), StringComparison.Ordinal);
        Assert.Contains("\"integrity\":\"corrupted: batch 2", await SucceedAsync("group", "list", "--data", data, "--json"), StringComparison.Ordinal);
        await FailAsync("corrupted: batch 2", "group", "inspect", Name, "--data", data);
        await FailAsync("corrupted: batch 2", "group", "backup", Name, PathOf("second"), "--data", data);
        foreach (var length in (int[])[2 * Block, (2 * Block) + 50, whole.Length / 2])
        {
            await File.WriteAllBytesAsync(segment, whole[..length]);
            await FailAsync($"is truncated to {length} bytes", "group", "inspect", Name, "--data", data);
        }

        File.Delete(segment);
        await FailAsync($"{Path.GetFileName(segment)} is missing", "group", "inspect", Name, "--data", data);

        string Text(string name) => listed.RootElement.GetProperty(name).GetString()!;
    }

    [Theory]
    [InlineData("group list", "--data")]
    [InlineData("group list --data ~/data", "Only a shell expands")]
    [InlineData("group inspect x --data d --entries 9..3", "--entries must be")]
    [InlineData("bootstrap --data d", "--data requires --network-id")]
    [InlineData("map dump m -n n --safety majority:3:2", "fewer members than voters")]
    public async Task Invalid_arguments_are_reported(string line, string problem)
    {
        var call = await ToolCall.RunAsync(line.Split(' '));
        Assert.Equal(2, call.ExitCode);
        Assert.Contains(problem, call.Errors, StringComparison.Ordinal);
    }

    [GeneratedRegex(@"(?<=to entry )\d+", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex Entry();

    private static byte[] Flipped(byte[] bytes, int at) => [.. bytes[..at], (byte)(bytes[at] ^ 4), .. bytes[(at + 1)..]];

    private static string[] ContentOf(string directory) =>
    [
        .. Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
            .Select(static file => $"{file} {File.GetLastWriteTimeUtc(file).Ticks} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];

    private static async Task<string> SucceedAsync(params string[] words)
    {
        var call = await ToolCall.RunAsync(words);
        Assert.True(call.ExitCode == 0, call.Errors);
        return call.Output;
    }

    private static async Task FailAsync(string problem, params string[] words)
    {
        var call = await ToolCall.RunAsync(words);
        Assert.Contains(problem, call.Errors, StringComparison.Ordinal);
        Assert.Equal(1, call.ExitCode);
    }

    /// <summary>Retries the idempotent write, because a busy machine can cause a leader election.</summary>
    private static async Task<Revision> SetAsync(Map<string, string> map, string key, string value)
    {
        while (true)
        {
            await map.When.Online().WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
            try
            {
                return await map.SetAsync(key, value);
            }
            catch (CollectionOfflineException)
            {
                // Retry with the next leader.
            }
        }
    }

    /// <summary>Polls <c>mosaik group status</c> until the result is as expected.</summary>
    private async Task<ToolCall> StatusAsync(Predicate<ToolCall> isExpected, params string[] more)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        while (true)
        {
            var call = await ToolCall.RunAsync(
                ["group", "status", Name, "--network", "vaults", "--listen", "127.0.0.1:0", "--peer", _running[0].Local.Address.ToString(), .. more]);
            if (isExpected(call))
                return call;
            Assert.False(timeout.IsCancellationRequested, call.ToString());
        }
    }

    private string PathOf(string name) => Path.GetFullPath(name, _root.FullName);

    private async Task<List<Map<string, string>>> StartAsync(Safety safety, params string[] directories)
    {
        List<Map<string, string>> maps = [];
        foreach (var directory in directories)
        {
            var network = await ProtocolNode.StartAsync("vaults", new NetworkOptions
            {
                SecretKey = _key,
                DataDirectory = PathOf(directory),
                BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
                Peers = [.. _running.Select(static other => other.Local.Address.ToString())],
            });
            _running.Add(network);
            maps.Add(network.Collections.Map<string, string>(Name, new CollectionOptions { Safety = safety }));
        }

        return maps;
    }

    private async Task StopAsync()
    {
        await Task.WhenAll(_running.Select(static network => network.DisposeAsync().AsTask()));
        _running.Clear();
    }

    private sealed record Written(int Number, ulong Entry);

    /// <summary>A log segment whose writer fills a gap after the first read.</summary>
    private sealed class ChangingSegment(byte[] first, byte[] later) : MemoryManager<byte>
    {
        private int _reads;

        public Memory<byte> Bytes => CreateMemory(first.Length);

        public override Span<byte> GetSpan() => _reads++ == 0 ? first : later;

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin() => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            // It holds arrays only.
        }
    }
}
