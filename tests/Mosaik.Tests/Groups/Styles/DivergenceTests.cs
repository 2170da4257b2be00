using System.IO.Compression;
using System.Text.Json;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;
using Machine = Mosaik.Groups.IStateMachine<int, Mosaik.Groups.Unit, Mosaik.Groups.Unit>;

namespace Mosaik.Tests.Groups.Styles;

/// <summary>Members report different states, and do not report equal states that merely look different.</summary>
public sealed class DivergenceTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly ListLogger _log = new();
    private readonly List<Network> _nodes = [];
    private readonly List<Group<int, Unit, Unit>> _groups = [];

    private GroupDriver Leader => _nodes.Select(static node => node.Groups.Drivers.Single()).Single(static group => group.Status.Current.Core.IsLeader);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("typed"), InlineData("checksum"), InlineData("list order"), InlineData("nested order")]
    public void A_nondeterministic_Apply_is_reported_within_seconds(string style) => _world.Run(async () =>
    {
        await JoinAsync(member => style switch
        {
            "typed" => new Typed<int>(0, (sum, command) => sum + command + (member / 2)),
            "checksum" => new Checksummed(error: member / 2),
            "nested order" => new Typed<Listed>(new([]), (state, command) => new(member == 2 ? [command, .. state.Items] : [.. state.Items, command])),
            _ => new Typed<int[]>([], (list, command) => member == 2 ? [command, .. list] : [.. list, command]),
        });
        await _groups[0].ExecuteManyAsync([1, 2]);
        await _world.DelayAsync(TimeSpan.FromSeconds(2));

        var finding = Assert.Single(_nodes[0].Local.Findings.GetFindings(), static finding => finding.Code == "states-differ");
        Assert.Equal(FindingLevel.Unhealthy, finding.Level);
        Assert.StartsWith($"At log index {_groups[0].Committed}, the state of ", finding.Cause, StringComparison.Ordinal);
        Assert.Equal([_nodes[2].Local.Id], Leader.Status.Current.Core.Verdict?.Differing ?? []);
    });

    [Theory]
    [InlineData("tables", 3), InlineData("computed", 3), InlineData("handwritten", 0), InlineData("added property", 2), InlineData("compressed", 0)]
    [InlineData("projected state", 3), InlineData("projected property", 3)]
    public void Equal_states_raise_no_alarm(string style, int comparedCount) => _world.Run(async () =>
    {
        await JoinAsync(member => style switch
        {
            "tables" => new Typed<Tables>(new(), (tables, command) => tables.With(command, isReversed: member == 2)),
            "projected state" => new Projecting(isReversed: member == 2),
            "projected property" => new Typed<Projected>(
                new(), (state, command) => new() { Items = member == 2 ? [command, .. state.Items] : [.. state.Items, command] }),
            "added property" when member == 2 => new Typed<Extended>(new(0), static (state, command) => new(state.Sum + command)),
            "computed" or "added property" => new Typed<Computed>(new(0), static (state, command) => new(state.Sum + command)),
            _ => new Handwritten(isReversed: member == 2, isCompressed: style == "compressed"),
        });
        await _groups[0].ExecuteManyAsync([.. Enumerable.Range(1, 200)]);

        var verdict = Assert.IsType<StateVerdict>(await Leader.VerifyAsync());
        Assert.Equal((comparedCount, 0, 3 - comparedCount), (verdict.Agreeing.Length, verdict.Differing.Length, verdict.Skipped.Length));
        Assert.Equal(comparedCount == 0 ? 3 : 0, _log.Lines.Count(static line => line.Id == 9270));
    });

    [Fact]
    public void Members_are_compared_at_one_index_while_commands_arrive() => _world.Run(async () =>
    {
        await JoinAsync(static _ => new Typed<int>(0, static (sum, command) => sum + command));
        var isDone = false;
        var writers = Task.WhenAll(_groups.Select(async group =>
        {
            while (!isDone)
                await group.ExecuteManyAsync([1, 2, 3]);
        }));
        for (var round = 0; round < 10; round++)
            Assert.Equal(3, (await Leader.VerifyAsync())?.Agreeing.Length);
        isDone = true;
        await writers;
    });

    [Fact]
    public void A_member_that_stops_supplying_a_checksum_is_not_reported_forever() => _world.Run(async () =>
    {
        Checksummed[] machines = [new(error: 0), new(error: 0), new(error: 1)];
        await JoinAsync(member => machines[member]);
        await _groups[0].ExecuteAsync(1);
        Assert.Equal(1, (await Leader.VerifyAsync())?.Differing.Length);

        machines[2].IsExcluded = true;
        Assert.Equal(0, (await Leader.VerifyAsync())?.Differing.Length);
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void Repairs_under_load_neither_lose_nor_repeat_a_write(bool hasQuorum) => _world.Run(async () =>
    {
        Typed<int>[] machines = [.. Enumerable.Range(0, 3).Select(static _ => new Typed<int>(0, static (sum, command) => sum + command))];
        foreach (var machine in machines)
        {
            _nodes.Add(await _world.StartAsync("shop", new() { Replicas = hasQuorum ? 3 : null }));
            _groups.Add(_nodes[^1].Groups.Join(GroupWorld.Key, () => machine, new() { RepeatableCalls = true, ReexecuteLostCommands = !hasQuorum }));
        }

        var lists = _nodes.ConvertAll(static node => node.Collections.Vec<int>("list"));
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        var (isDone, count, acknowledged) = (false, 0, new List<int>());
        var writers = Task.WhenAll(Enumerable.Range(0, 3).Select(async member =>
        {
            while (!isDone)
            {
                var element = count++;
                try
                {
                    await lists[member].PushBackAsync(element);
                    acknowledged.Add(element);
                }
                catch (CollectionOfflineException error)
                {
                    Assert.Equal(OfflineOutcome.Unknown, error.Outcome); // a snapshot has covered the write, and a list cannot repeat it
                }

                await _groups[member].ExecuteOnceAsync(1, UniqueId.From($"call {element}"));
                await _world.DelayAsync(TimeSpan.FromMilliseconds(20));
            }
        }));
        foreach (var (member, node) in _nodes.Index())
        {
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
            foreach (var group in node.Groups.Drivers.OrderBy(static group => group.GroupId))
                Assert.Null(await group.RepairAsync(_nodes[(member + 1) % 3].Local.Id));
        }

        isDone = true;
        await writers;
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.All(machines, machine => Assert.Equal(count, machine.State));
        Assert.InRange(acknowledged.Count, count - _nodes.Count, count);
        Assert.All(lists, list => Assert.Empty(acknowledged.Except(list)));
        Assert.All(lists, static list => Assert.Distinct(list));
    });

    [Fact]
    public void A_checksum_that_throws_stops_nothing() => _world.Run(async () =>
    {
        await JoinAsync(static member => new Checksummed(error: 0, throws: member == 0));
        await _groups[0].ExecuteAsync(1);

        Assert.Equal([_nodes[0].Local.Id], (await Leader.VerifyAsync())?.Skipped ?? []);
        await _groups[0].ExecuteAsync(1);
        Assert.Contains("it has no snapshots", await _nodes[1].Groups.Drivers.Single().RepairAsync(_nodes[2].Local.Id), StringComparison.Ordinal);
    });

    [Fact]
    public void A_member_continues_with_its_own_state_if_the_source_of_its_repair_fails() => _world.Run(async () =>
    {
        await JoinAsync(static member => new Typed<int>(0, (sum, command) => sum + command + member));
        await _groups[0].ExecuteAsync(1);
        var followers = _nodes.FindAll(static node => !node.Groups.Drivers.Single().Status.Current.Core.IsLeader);
        _world.Isolate(followers[0]);

        Assert.Equal("the source has disconnected", await followers[1].Groups.Drivers.Single().RepairAsync(followers[0].Local.Id));
        await _groups[_nodes.IndexOf(followers[1])].ExecuteAsync(1, new CallOptions());
    });

    [Theory]
    [InlineData(0), InlineData(1), InlineData(2)]
    public void A_new_member_does_not_copy_a_member_that_differs(int faultyMember) => _world.Run(async () =>
    {
        await JoinAsync(member => new Typed<int>(0, (sum, command) => sum + command + (member == faultyMember ? 1 : 0)));
        await _groups[0].ExecuteManyAsync([.. Enumerable.Repeat(1, 50)]);
        await Leader.VerifyAsync();

        var machine = new Typed<int>(0, static (sum, command) => sum + command);
        await (await _world.StartAsync("shop", new() { Replicas = 3 })).Groups.Join(GroupWorld.Key, machine).When.Online();
        Assert.Equal(50, machine.State);
    });

    [Fact]
    public void A_repair_resets_the_watches_of_a_table() => _world.Run(async () =>
    {
        for (var member = 0; member < 3; member++)
            _nodes.Add(await _world.StartAsync("shop", new() { Replicas = 3 }));
        var tables = _nodes.ConvertAll(static node => node.Collections.Table<int, int>("rows"));
        await tables[0].SetAsync(1, 1);
        await using var changes = tables[0].WatchAsync().GetAsyncEnumerator();
        while (await changes.MoveNextAsync() && changes.Current.Kind != TableChangeKind.Set)
            continue;
        await _world.DelayAsync(TimeSpan.FromSeconds(5));

        Assert.Null(await _nodes[0].Groups.Drivers.Single().RepairAsync(_nodes[1].Local.Id));
        Assert.True(await changes.MoveNextAsync());
        Assert.Equal(TableChangeKind.Reset, changes.Current.Kind);
    });

    [Fact]
    public void A_job_list_is_hashed_as_it_was_although_it_keeps_changing()
    {
        for (var seed = 0UL; seed < 200; seed++)
        {
            var (random, group, number) = (new SimulationRandom(seed), new ConsumerGroupState(new() { Name = "" }), 0);
            Change(random.NextBelow(300));
            using JobListHash expected = new(group, JobListKind.Delayed), actual = new(group, JobListKind.Delayed);
            _ = expected.Walk().Sum();
            Change(5);
            foreach (var _ in actual.Walk())
                Change(random.NextBelow(20));
            Assert.Equal(expected.Sum, actual.Sum);
            Assert.Empty(group.ListObservers);

            void Change(int count)
            {
                for (var jobs = group[JobListKind.Delayed]; count > 0; count--)
                {
                    if (jobs.Count > 0 && random.NextBelow(3) == 0)
                        group.Take(JobListKind.Delayed, jobs.ElementAt(random.NextBelow(jobs.Count)));
                    else
                        group.AddToList(JobListKind.Delayed, new(++number, DueAt: random.NextBelow(100), Body: [(byte)number], History: null));
                }
            }
        }
    }

    [Theory]
    [InlineData("1 1 1", "", "a b c", ""), InlineData("1 1 2", "", "a b", "c"), InlineData("1 2 3", "", "", "a b c"), InlineData("1 1 2 2", "", "", "a b c d")]
    [InlineData("1 - -", "", "", ""), InlineData("1 1 -", "c", "a b", "c"), InlineData("1 1 1", "c", "a b c", ""), InlineData("1 1", "c", "a b", "")]
    public void The_most_common_hash_is_the_reference(string hashes, string differedBefore, string agreeing, string differing)
    {
        var random = new SimulationRandom(1);
        var peers = Enumerable.Range(0, 4).Select(_ => SecretKey.Random(random).PeerId).ToArray();
        var verdict = StateVerdict.Decide(
            LogIndex.One,
            hashes.Split(' ').Index().ToDictionary(hash => peers[hash.Index], static hash => hash.Item == "-" ? default(StateHash?) : new(1, hash.Item[0])),
            new(LogIndex.Zero, [], Select(differedBefore), []));

        Assert.Equal(Select(agreeing), verdict.Agreeing);
        Assert.Equal(Select(differing), verdict.Differing);

        PeerId[] Select(string names) => [.. names.Where(char.IsLetter).Select(name => peers[name - 'a'])];
    }

    [Fact]
    public void A_truncated_message_is_malformed()
    {
        const byte Kind = (byte)RaftMessageKind.Verify;
        byte[][] messages = [[Kind, 0, 1, 2], [Kind, 1, 1, 2, 3, 4], [Kind, 2, 1, 2, 1], [Kind, 3, 2, 1, .. new byte[PeerId.Length], 0, 0]];
        Assert.Equal(new VerifyMessage.Response(new(Term.One, new(2)), new(3, 4)), VerifyMessage.Read(messages[1]));
        foreach (var message in messages)
        {
            Assert.NotNull(VerifyMessage.Read(message));
            Assert.All(Enumerable.Range(1, message.Length - 1), length => Assert.Null(VerifyMessage.Read(message.AsSpan(0, length))));
        }

        Assert.Null(VerifyMessage.Read([Kind, 3, 2, StateVerdict.MaxMembers + 1, .. new byte[(StateVerdict.MaxMembers + 1) * PeerId.Length], 0, 0]));
    }

    private async Task JoinAsync(Func<int, Machine> create)
    {
        for (var member = 0; member < 3; member++)
        {
            _nodes.Add(await _world.StartAsync("shop", new() { Replicas = 3, LoggerFactory = _log }));
            _groups.Add(_nodes[^1].Groups.Join(GroupWorld.Key, create(member)));
        }

        foreach (var group in _groups)
            await group.When.RosterComplete();
    }

    private sealed record Computed(int Sum)
    {
        public Guid Nonce => Sum < 0 ? default : Guid.NewGuid();
    }

    private sealed record Extended(int Sum, string Note = "");

    private sealed record Listed(List<int> Items);

    private sealed class Projected
    {
        private HashSet<int> _items = [];

        public List<int> Items { get => [.. _items]; set => _items = [.. value]; }
    }

    private sealed class Projecting(bool isReversed) : Machine, ISnapshotable<Listed>
    {
        private HashSet<int> _items = [];

        public Listed State { get => new([.. _items]); set => _items = [.. value.Items]; }

        public UniqueId Signature => UniqueId.From("projecting");

        public void Apply(int command, in ApplyContext context) => _items = isReversed ? [command, .. _items] : [.. _items, command];

        public Unit Query(Unit query) => default;
    }

    private sealed class Tables
    {
        public Dictionary<int, List<HashSet<int>>> Sets { get; set; } = [];

        public Tables With(int key, bool isReversed)
        {
            int[] keys = [.. Sets.Keys.Append(key).Order()];
            if (isReversed)
                Array.Reverse(keys);
            return new() { Sets = keys.ToDictionary(static item => item, _ => new List<HashSet<int>> { isReversed ? [2, 1] : [1, 2] }) };
        }
    }

    [WireName("tests::Typed")]
    private sealed class Typed<T>(T state, Func<T, int, T> apply) : Machine, ISnapshotable<T>
    {
        public T State { get; set; } = state;

        public UniqueId Signature => UniqueId.From("typed");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Checksummed)) { RetainedCommands = 5 }; // the same group for every T

        public void Apply(int command, in ApplyContext context) => State = apply(State, command);

        public Unit Query(Unit query) => default;
    }

    private sealed class Checksummed(int error, bool throws = false) : Machine, IStateChecksum
    {
        private int _sum;

        public bool IsExcluded { get; set; }

        public UniqueId Signature => UniqueId.From("checksummed");

        public void Apply(int command, in ApplyContext context) => _sum += command + error;

        public Unit Query(Unit query) => default;

        public ulong? GetChecksum() => throws ? throw new InvalidOperationException("The test's checksum has a bug.") : IsExcluded ? null : (ulong)_sum;
    }

    private sealed class Handwritten(bool isReversed, bool isCompressed = false) : Machine, ISnapshotable
    {
        private readonly Dictionary<int, int> _values = [];

        public UniqueId Signature => UniqueId.From("handwritten");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Handwritten));

        public void Apply(int command, in ApplyContext context) => _values[command] = command * 7919;

        public Unit Query(Unit query) => default;

        public IEnumerable<ReadOnlyMemory<byte>> Save()
        {
            using var bytes = new MemoryStream();
            using (var stream = isCompressed ? new GZipStream(bytes, CompressionLevel.Optimal) : (Stream)bytes)
                JsonSerializer.Serialize(stream, isReversed ? _values.Reverse().ToDictionary() : _values);
            return [bytes.ToArray()];
        }

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => throw new NotSupportedException("No member of these tests lags.");
    }
}
