using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>An operator repairs running nodes with <c>mosaik cluster</c>, and saves their data first.</summary>
[Slow]
public sealed class ClusterCommandTests : IAsyncDisposable
{
    private const string BackupKey = "the backup key of this test, long enough";

    private static readonly CollectionOptions LongTimeout = new() { WriteTimeout = BusyMachine.Timeout };

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-cluster-");
    private readonly List<Network> _nodes = [];
    private string? _backup;

    private string[] ConnectArguments => ["--network", "e2e-cluster", "--listen", "127.0.0.1:0", "--peer", _nodes[0].Local.Address.ToString()];

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task The_last_of_three_nodes_without_disks_is_exported_and_recovered()
    {
        var (orders, cards) = await StartReplicaAsync("a");
        await StartReplicaAsync("b");
        await StartReplicaAsync("c");
        await orders.SetAsync("x", 1, RowLifetime.Until(new DateTimeOffset(2100, 1, 1, 0, 0, 0, TimeSpan.Zero)));
        await orders.SetAsync("y", 2, RowLifetime.ThisProcess);
        await cards.SetAsync(7, "k", new Card("Ann"));
        await UntilAsync(() => _nodes[0].Groups.Drivers.All(static group => group.Status.Current.IsOnline));
        await RunAsync(1, "every group has a reachable quorum", "cluster", "recover", "--yes");

        _nodes[1].Abort();
        _nodes[2].Abort();
        await UntilAsync(() => _nodes[0].Groups.Drivers.All(static group => group.Bonds.IsEmpty && group.Status.Current.Leader is null));
        await RunAsync(4, "mosaik cluster recover", "status");

        // Only a process shows its log. The wait outlasts the 15 s after which an offline collection warns. It also
        // limits the discovery of the table, which is slow on a busy machine.
        await using var rows = ToolProcess.Mosaik(["table", "export", "orders", "-", .. ConnectArguments, "--wait", "45s"]);
        Assert.True(await rows.ExitAsync() == 0, rows.Errors);
        Assert.DoesNotContain("is still offline", rows.Errors, StringComparison.Ordinal);
        Assert.Contains("the data may be stale. It is the copy on a", rows.Errors, StringComparison.Ordinal);
        Assert.Equal("""{"key":"x","value":1,"expiresAt":"2100-01-01T00:00:00.000Z"}""" + "\n", rows.Output.ReplaceLineEndings("\n"));
        await RunAsync(0, """{"priority":7,"key":"k","value":{"Owner":"Ann"}}""", "queue", "export", "cards", "-", "--from", "a", "--collection-secret", "s");

        await AnswerAsync("no", 1, "nothing was changed");
        Assert.False(orders.When.Online().IsMet);
        await AnswerAsync("recover", 1, "2 of the 4 groups without a quorum were recovered");
        await RunAsync(0, "recovered 2 groups", "cluster", "recover", "--yes", "--collection-secret", "s", "--group-key", "g");
        await cards.SetAsync(8, "l", new Card("Bob"));
        Assert.Equal(1, (await (await StartReplicaAsync("d")).Orders.GetAsync("x"))?.Value);
    }

    [Fact]
    public async Task A_recovery_that_cannot_reconcile_an_outbox_needs_consent()
    {
        _backup = new Uri(_root.CreateSubdirectory("backup").FullName).AbsoluteUri;
        await File.WriteAllTextAsync(Path.Combine(_root.FullName, "backup", "mosaik-backup"), ""); // marks the backup's volume
        foreach (var name in (string[])["a", "b", "c", "d", "e"])
            await StartAsync(name, 5, hasDisk: false, [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())]);
        var (orders, mails) = _nodes.ConvertAll(static node => (node.Collections.Table<int, int>("orders", LongTimeout), node.Jobs.WorkQueue<int>("mails")))[0];
        await mails.When.Online();
        await orders.TransactAsync(t => t.Enqueue(mails, 1));
        await UntilAsync(() => mails.GetStatistics().Bytes > 0 && _nodes[0].Groups.Drivers.All(static group => group.Status.Current.IsVoterSetComplete)
            && _nodes.Sum(static node => node.Groups.Context.Backup?.GetStatus(node.Groups.Drivers).Groups.Count(static group => group is { Lag.Ticks: 0, LastUploadAt: not null })) == 2);

        _nodes[2..].ForEach(static node => node.Abort());
        await UntilAsync(() => _nodes[..2].SelectMany(static node => node.Groups.Drivers).All(static group => group.Bonds.Count == 1 && group.Status.Current.Leader is null));
        await RunAsync(1, "pass --ignore-outbox", "cluster", "recover", "--yes");
        await RunAsync(0, "recovered 2 groups", "cluster", "recover", "--yes", "--ignore-outbox");
    }

    [Theory, InlineData("older", "blue", false), InlineData("younger", "green", true), InlineData("green", "green", false)]
    public async Task A_second_bootstrap_is_reported_exported_and_resolved(string choice, string kept, bool hasDisks)
    {
        List<Map<string, int>> maps = [];
        foreach (var name in (string[])["blue", "green"])
        {
            maps.Add((await StartAsync(name, 1, hasDisks, [])).Collections.Map<string, int>("stock", LongTimeout));
            await maps[^1].SetAsync(name, 1);
        }

        await _nodes[1].SyncWithAsync(_nodes[0].Local.Address);
        await UntilAsync(() => _nodes.SelectMany(static node => node.Groups.Drivers).All(static group => group.Status.Current.Core.Conflict is not null));
        await RunAsync(4, "The older history is on blue, and the younger on green.", "status");
        await RunAsync(4, "\"state\":\"fenced\",\"nodes\":\"green\"", "cluster", "resolve", "--json");
        await RunAsync(0, """{"key":"green","value":1}""", "map", "export", "stock", "-", "--from", "green");
        await RunAsync(1, "no running member matches --keep red", "cluster", "resolve", "--keep", "red", "--yes");
        await RunAsync(0, "resolved 1 conflict", "cluster", "resolve", "stock", "--keep", choice, "--yes");
        foreach (var map in maps)
        {
            await map.CatchUpAsync();
            Assert.Equal(kept, Assert.Single(map).Key);
        }

        if (!hasDisks)
            return;

        // This is the manual's procedure for reading the files of a discarded history.
        await _nodes[0].DisposeAsync();
        var data = Path.Combine(_root.FullName, "blue");
        var files = Directory.GetFiles(Directory.GetDirectories(Path.Combine(data, "groups")).Single()).ToLookup(static file => file.Contains(".replaced-", StringComparison.Ordinal));
        files[false].ToList().ForEach(File.Delete);
        files[true].ToList().ForEach(static file => File.Move(file, Path.ChangeExtension(file, null)));
        Assert.Equal(new ToolCall(0, """{"key":"blue","value":1}""" + "\n", "exported 1 item"), await ToolCall.RunAsync("group", "export", "stock", "-", "--data", data));
    }

    [Fact]
    public async Task A_mistake_is_undone_from_the_backup_and_a_reader_in_another_service_follows()
    {
        var directory = Path.Combine(_root.FullName, "backup");
        var url = _backup = new Uri(directory).AbsoluteUri;
        var (orders, cards) = await StartReplicaAsync("a");
        await StartReplicaAsync("b");
        await StartReplicaAsync("c");
        _backup = null;
        var other = await StartAsync("other", 3, hasDisk: false, [_nodes[0].Local.Address.ToString()]);
        var reader = other.Collections.Table<string, int>("orders", LongTimeout with { Role = GroupRole.Learner });
        var mail = other.Jobs.WorkQueue<int>("mail", new() { Role = GroupRole.Learner, WriteTimeout = BusyMachine.Timeout });
        await orders.SetAsync("x", 1);
        await UntilAsync(() => File.Exists(Path.Combine(directory, "owner")));
        var early = DateTimeOffset.UtcNow;
        await UntilAsync(() => DateTimeOffset.UtcNow > early.AddMilliseconds(1));
        await cards.SetAsync(7, "k", new Card("Ann"));
        await mail.EnqueueAsync(1);
        await UntilBackedUpAsync();
        var time = $"{DateTimeOffset.UtcNow:O}";
        await RunAsync(2, "either the name of a group or --all", "backup", "restore", "--to", time);
        await RunAsync(2, "time zone", "backup", "restore", "orders", "--to", "2026-12-27T10:00");
        await RunAsync(1, "nothing was changed", "backup", "restore", "--all", "--yes", "--to", time);
        await RunAsync(1, "precedes its first backup", "backup", "restore", "cards", "--yes", "--to", $"{early:O}", "--collection-secret", "s");
        await RunAsync(2, "neither a group nor --to", "backup", "restore", "--undo", "--to", time);
        await RunAsync(1, "no restore is interrupted", "backup", "restore", "--undo", "--yes");
        await reader.SetAsync("x", 0);
        await cards.ClearAsync();

        await RunAsync(0, "orders, restore that group to 2", "backup", "restore", "--all", "--yes", "--to", time, "--collection-secret", "s", "--group-key", "g");

        Assert.Equal((1, 1), (reader.Find("x")?.Value, cards.Count));
        await mail.EnqueueAsync(2);
        await UntilBackedUpAsync();
        await InspectAsync(0, "\"group\":\"orders\"", "list", url, "--backup-key", BackupKey, "--json");
        await InspectAsync(0, "-1\"}", "list", url, "--backup-key", BackupKey, "--json"); // the cluster's first name
        await InspectAsync(0, "is intact", "verify", url, "--backup-key", BackupKey);
        await InspectAsync(1, "BackupKey", "verify", url);
        await InspectAsync(1, "holds no backup", "list", url + "-mistyped");
        await InspectAsync(1, "no backup of that group", "list", url, "--group", "mistyped");
        await InspectAsync(0, "is intact", "verify", url, "--backup-key", BackupKey, "--since", "2020-01-01T00:00Z");
        await InspectAsync(2, "region and endpoint", "list", "s3://bucket?unknown=1");
        await File.WriteAllTextAsync(Directory.GetFiles(Path.Combine(directory, "data"), "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal).Last(), "damage");
        await InspectAsync(1, "is damaged", "verify", url, "--backup-key", BackupKey);

        Task UntilBackedUpAsync() => UntilAsync(() =>
            _nodes.Sum(static node => node.Groups.Context.Backup?.GetStatus(node.Groups.Drivers).Groups.Count(static group => group.Lag == TimeSpan.Zero)) == 4);

        static async Task InspectAsync(int exitCode, string text, params string[] words)
        {
            var call = await ToolCall.RunAsync(["backup", .. words]);
            Assert.True(call.ExitCode == exitCode && (call.Output + call.Errors).Contains(text, StringComparison.Ordinal), call.ToString());
        }
    }

    [Fact]
    public async Task Differing_states_are_reported_and_repaired_as_the_finding_says()
    {
        List<Group<int, Unit, int>> groups = [];
        var isFixed = false;
        foreach (var (index, name) in ((string[])["a", "b", "c"]).Index())
        {
            var node = await StartAsync(name, 3, hasDisk: true, [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())]);
            groups.Add(node.Groups.Join(GroupKey.FromSecret("g"), () => new Sum(() => isFixed ? 0 : index), new GroupOptions { Name = "sum" }));
        }

        await UntilAsync(() => groups.TrueForAll(static group => group.IsOnline));
        await RunAsync(0, "\"equal\":\"a b c\"", "cluster", "verify", "--json");
        await RunAsync(1, "no member has a different state", "cluster", "repair", "sum", "--from", "b", "--yes");
        await groups[0].ExecuteAsync(10, new CallOptions { Timeout = BusyMachine.Timeout });
        await UntilAsync(() => _nodes.TrueForAll(static node => node.Groups.Drivers.Single().Status.Current.Core.Verdict is { Differing.Length: 3 }));
        isFixed = true;
        await RunAsync(4, $"mosaik cluster repair {groups[0].Id:S} --from NODE", "status");
        await RunAsync(1, "\"different\":\"a b c\"", "cluster", "verify", "sum", "--json");
        await RunAsync(1, "--from must name exactly one of the members a b c", "cluster", "repair", "sum", "--from", "d", "--yes");
        await RunAsync(1, "--group-key-file", "cluster", "repair", "sum", "--from", "b", "--yes");
        await RunAsync(0, "a b c have the same state", "cluster", "repair", $"{groups[0].Id:S}", "--from", "b", "--group-key", "g", "--yes");
        foreach (var group in groups)
            Assert.Equal(11, (await group.QueryAsync(default)).Result);
        await RunAsync(0, "equal", "cluster", "verify");
    }

    [Fact]
    public async Task Compacting_erases_a_removed_value_from_all_disks_and_needs_all_voters()
    {
        List<Table<int, string>> tables = [];
        foreach (var name in (string[])["a", "b", "c"])
        {
            var node = await StartAsync(name, 3, hasDisk: true, [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())]);
            tables.Add(node.Collections.Table<int, string>("customers", LongTimeout));
        }

        await tables[0].SetAsync(1, "ann@example.com");
        await tables[0].SetAsync(2, "bob@example.com");
        foreach (var table in tables)
            await table.GetAsync(2);
        await RunAsync(0, "compacted", "cluster", "compact"); // the value is now also in snapshots
        await tables[0].RemoveAsync(1);
        Assert.Equal(3, CountDisksWith("ann@example.com"u8.ToArray()));
        await RunAsync(0, """{"group":"customers","node":"c","result":"compacted"}""", "cluster", "compact", "--json");
        Assert.Equal((0, 3), (CountDisksWith("ann@example.com"u8.ToArray()), CountDisksWith("bob@example.com"u8.ToArray())));

        await _nodes[2].DisposeAsync();
        await RunAsync(1, "a voter is missing", "cluster", "compact", "customers");

        int CountDisksWith(byte[] value) => _root.GetDirectories().Count(disk => disk.GetDirectories("groups")[0]
            .EnumerateFiles("*", SearchOption.AllDirectories).Any(file => Read(file).AsSpan().IndexOf(value) >= 0));

        static byte[] Read(FileInfo file)
        {
            using var stream = file.Open(FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using var copy = new MemoryStream();
            stream.CopyTo(copy);
            return copy.ToArray();
        }
    }

    [Fact]
    public async Task An_operator_moves_a_leader_to_a_voter_and_away_from_it()
    {
        List<Group<int, Unit, int>> groups = [];
        foreach (var name in (string[])["a", "b", "c"])
        {
            var node = await StartAsync(name, 3, hasDisk: false, [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())]);
            groups.Add(node.Groups.Join(GroupKey.FromSecret("g"), static () => new Sum(static () => 0), new GroupOptions { Name = "sum" }));
        }

        await UntilAsync(() => groups.TrueForAll(static group => group.IsOnline));
        var target = groups.FindIndex(static group => !group.IsLeader);
        var targetName = _nodes[target].Local.Name;
        await RunAsync(0, "The zone is unknown for a, b and c", "status");
        await RunAsync(1, "--to must name exactly one of the nodes a b c", "cluster", "move-leader", "--to", "d");
        await RunAsync(1, "group key is missing or wrong", "cluster", "move-leader", "sum");
        await RunAsync(0, $"\"leader\":\"{targetName}\"", "cluster", "move-leader", "sum", "--to", targetName, "--group-key", "g", "--json");
        await RunAsync(0, $"\"previous\":\"{targetName}\"", "cluster", "move-leader", "--from", targetName, "--group-key", "g", "--json");
        Assert.False(groups[target].IsLeader);
    }

    private static async Task UntilAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(BusyMachine.Timeout);
        while (!condition())
            await Task.Delay(20, limit.Token);
    }

    private async Task<Network> StartAsync(string name, int replicas, bool hasDisk, string[] peers)
    {
        _nodes.Add(await ProtocolNode.StartAsync("e2e-cluster", new NetworkOptions
        {
            Name = name,
            Replicas = replicas,
            Peers = peers,
            Backup = _backup,
            BackupKey = _backup is null ? null : BackupKey,
            DataDirectory = hasDisk ? Path.Combine(_root.FullName, name) : null,
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
        }));
        return _nodes[^1];
    }

    private async Task<(Table<string, int> Orders, PriorityQueue<int, string, Card> Cards)> StartReplicaAsync(string name)
    {
        var node = await StartAsync(name, 3, hasDisk: false, [.. _nodes.Take(1).Select(static first => first.Local.Address.ToString())]);
        node.Jobs.WorkQueue<int>("mail");
        node.Groups.Join(GroupKey.FromSecret("g"));
        return (node.Collections.Table<string, int>("orders", LongTimeout), node.Collections.PriorityQueue<int, string, Card>("cards", 10, LongTimeout with { Secret = UniqueId.From("s") }));
    }

    private async Task RunAsync(int exitCode, string text, params string[] words)
    {
        var call = await ToolCall.RunAsync([.. words, .. ConnectArguments, "--wait", "300s"]);
        Assert.True(call.ExitCode == exitCode && (call.Output + call.Errors).Contains(text, StringComparison.Ordinal), call.ToString());
    }

    private async Task AnswerAsync(string answer, int exitCode, string text)
    {
        await using var tool = ToolProcess.Mosaik(["cluster", "recover", .. ConnectArguments, "--wait", "300s"]);
        await tool.WriteLineAsync(answer);
        Assert.True(await tool.ExitAsync() == exitCode && tool.Errors.Contains(text, StringComparison.Ordinal), tool.Output + tool.Errors);
    }

    private sealed class Sum(Func<int> error) : IStateMachine<int, Unit, int>, ISnapshotable<int>
    {
        public UniqueId Signature => UniqueId.From("sum");

        public int State { get; set; }

        public void Apply(int command, in ApplyContext context) => State += command + error();

        public int Query(Unit query) => State;
    }

    [WireName("shop::Card")]
    private sealed record Card(string Owner);
}
