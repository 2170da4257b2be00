using System.Text;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Sync;

/// <summary>State machines that transfer their state over a custom protocol.</summary>
public sealed class StateTransferTests : IDisposable
{
    private static readonly GroupKey Key = GroupKey.FromSecret("transfer");
    private static readonly ProtocolDefinition<int, string[]> PrefixProtocol = new("/test/notes/1");

    private readonly ListLogger _log = new();
    private SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void A_joining_member_fetches_the_state_and_misses_no_concurrent_write(bool isMajority) => _world.Run(async () =>
    {
        var options = (isMajority ? GroupOptions.Replicas(3) : new GroupOptions()) with { RepeatableCalls = true };
        var members = await BootstrapAsync(options);
        await members[0].Group.ExecuteOnceAsync("once", UniqueId.From("call"));
        await WriteAsync(members[0], 50);
        var late = await JoinAsync(options, async (_, _) => await WriteAsync(members[1], 5));
        await late.Group.When.Online();
        await late.Group.ExecuteOnceAsync("once", UniqueId.From("call"));
        await AssertConvergedAsync([.. members, late], 106);
        Assert.Equal((1, 1), (late.Machine.Fetches, late.Machine.Loads));
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_fetch_that_fails_or_hangs_is_logged_and_another_member_is_asked(bool hangs) => _world.Run(async () =>
    {
        var members = await BootstrapAsync(new GroupOptions());
        var late = await JoinAsync(
            new GroupOptions(),
            (fetch, _) => fetch > 1 ? Task.CompletedTask : hangs ? new TaskCompletionSource().Task : throw new IOException("gone"));
        await late.Group.When.Online();
        await AssertConvergedAsync([.. members, late], 50);
        Assert.Equal((2, 1), (late.Machine.Sources.Distinct().Count(), late.Machine.Loads));
        Assert.Single(_log.Lines, static line => line.Id == 4090);
    });

    [Fact]
    public void A_fetch_is_cancelled_when_its_group_is_left() => _world.Run(async () =>
    {
        await BootstrapAsync(new GroupOptions());
        var token = CancellationToken.None;
        var late = await JoinAsync(new GroupOptions(), (_, stop) =>
        {
            token = stop;
            return new TaskCompletionSource().Task;
        });
        await _world.DelayAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((1, false), (late.Machine.Fetches, token.IsCancellationRequested));
        await late.Group.DisposeAsync();
        await _world.DelayAsync(TimeSpan.FromSeconds(11));
        Assert.True(token.IsCancellationRequested);
    });

    [Fact]
    public void States_converge_when_the_leader_crashes_during_a_slow_fetch()
    {
        var seeds = int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_TRANSFER_SEEDS"), out var count) ? count : 4;
        for (var seed = 0; seed < seeds; seed++)
        {
            _world.Dispose();
            _world = new SimulatedWorld((ulong)seed);
            var random = new Random(seed);
            var options = (seed % 2 == 0 ? GroupOptions.Replicas(3) : new GroupOptions()) with { RepeatableCalls = true };
            _world.Run(async () =>
            {
                var members = await BootstrapAsync(options);
                var late = await JoinAsync(options, (_, _) => _world.DelayAsync(TimeSpan.FromMilliseconds(random.Next(8000))));
                await _world.DelayAsync(TimeSpan.FromMilliseconds(random.Next(4000)));
                var leader = members.Single(static member => member.Group.IsLeader);
                _world.Crash(leader.Node);
                members.Remove(leader);
                for (var i = 0; i < 30; i++)
                    await members[i % 2].Group.ExecuteOnceAsync($"after {i}");
                await late.Group.When.Online();
                await AssertConvergedAsync([.. members, late], 80);
            });
        }
    }

    [Fact]
    public void A_custom_transfer_changes_the_group_id_and_requires_snapshots() => _world.Run(async () =>
    {
        var member = await JoinAsync(new GroupOptions());
        Assert.NotEqual(member.Group.Id, member.Node.Groups.Join(Key, new Notes()).Id);
        var replaying = new FetchedNotes(member.Node, null) { StateSync = new LogReplaySync(typeof(Notes)) };
        Assert.Contains("SnapshotSync", Assert.Throws<MosaikConfigurationException>(() => member.Node.Groups.Join(Key, replaying)).Message);
    });

    private static async Task WriteAsync(Member member, int count)
    {
        for (var i = 0; i < count; i++)
            await member.Group.ExecuteAsync($"note {i}");
    }

    private async Task AssertConvergedAsync(List<Member> members, int count)
    {
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.Equal(count, members[0].Machine.All.Count);
        Assert.All(members, member => Assert.Equal(members[0].Machine.All, member.Machine.All));
    }

    private async Task<List<Member>> BootstrapAsync(GroupOptions options)
    {
        List<Member> members = [await JoinAsync(options), await JoinAsync(options), await JoinAsync(options)];
        foreach (var member in members)
            await member.Group.When.Online();
        await WriteAsync(members[0], 50);
        return members;
    }

    private async Task<Member> JoinAsync(GroupOptions options, Func<int, CancellationToken, Task>? beforeFetch = null)
    {
        var node = await _world.StartAsync("transfer", new NetworkOptions { LoggerFactory = _log });
        var machine = new FetchedNotes(node, beforeFetch);
        node.Protocols.Listen(PrefixProtocol, async (link, stop) => await link.SendAsync([.. machine.All.Take(await link.ReceiveAsync(stop))], stop));
        return new Member(node, machine, node.Groups.Join(Key, machine, options));
    }

    private sealed record Member(Network Node, FetchedNotes Machine, Group<string, Unit, int> Group);

    private class Notes : IStateMachine<string, Unit, int>, ISnapshotable
    {
        public List<string> All { get; private set; } = [];

        public int Loads { get; private set; }

        public UniqueId Signature => UniqueId.From("notes");

        public IStateSync StateSync { get; init; } = new SnapshotSync(typeof(Notes)) { RetainedCommands = 10 };

        public void Apply(string command, in ApplyContext context) => All.Add(command);

        public int Query(Unit query) => All.Count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => throw new InvalidOperationException("The state does not travel in the group.");

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) =>
            (All, Loads) = ([.. pieces.Select(static piece => Encoding.UTF8.GetString(piece.Span))], Loads + 1);
    }

    /// <summary>Notes are append-only, so their count identifies a state.</summary>
    private sealed class FetchedNotes(Network node, Func<int, CancellationToken, Task>? beforeFetch) : Notes, IStateTransfer
    {
        public List<PeerId> Sources { get; } = [];

        public int Fetches => Sources.Count;

        public TimeSpan FetchTimeout => TimeSpan.FromMinutes(1);

        public ReadOnlyMemory<byte> Offer() => BitConverter.GetBytes(All.Count);

        public async Task<IReadOnlyList<ReadOnlyMemory<byte>>> FetchAsync(PeerId source, ReadOnlyMemory<byte> offer, CancellationToken cancellationToken)
        {
            Sources.Add(source);
            await (beforeFetch?.Invoke(Fetches, cancellationToken) ?? Task.CompletedTask);
            await using var link = await node.Protocols.DialAsync(PrefixProtocol, source, null, cancellationToken);
            await link.SendAsync(BitConverter.ToInt32(offer.Span), cancellationToken);
            return [.. (await link.ReceiveAsync(cancellationToken)).Select(static note => (ReadOnlyMemory<byte>)Encoding.UTF8.GetBytes(note))];
        }
    }
}
