using System.Text.Json.Serialization;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;
using static Mosaik.Tests.Groups.Releases.GeneratedRelease;

namespace Mosaik.Tests.Groups.Releases;

/// <summary>A member of the group of a <see cref="GeneratedRelease"/>, for callers that do not know its types.</summary>
internal abstract class GeneratedReplica
{
    public abstract bool IsLeader { get; }

    public abstract int BondCount { get; }

    public static GeneratedReplica Join(Network node, GeneratedRelease release, GroupOptions options) => (GeneratedReplica)Activator.CreateInstance(
        typeof(Typed<,,,>).MakeGenericType(release.Command, release.Query, release.Result, release.State), node, release, options)!;

    public static long Mix(long hash, int amount, Addition? used) => ((hash * 31) + amount + (used is { Kind: not AdditionKind.StoredProperty } ? 1000 * used.Id : 0)) % 1_000_003;

    /// <summary>Describes a state in a form that is the same in all releases.</summary>
    public static string Describe(long hash, Addition? last, IEnumerable<(int Id, int Uses)> stored) =>
        $"{hash} {last?.Name} {string.Join(' ', stored.Where(static property => property.Uses != 0).Order())}";

    public abstract Task ExecuteAsync(IEnumerable<(int Amount, Addition? Used)> commands);

    public abstract Task<string> QueryAsync(Addition? used, Consistency consistency);

    public abstract Task StepDownAsync();

    private sealed class Typed<TCommand, TQuery, TResult, TState>(Network node, GeneratedRelease release, GroupOptions options) : GeneratedReplica
        where TCommand : class
        where TState : class
    {
        private readonly Group<TCommand, TQuery, TResult> _group = node.Groups.Join(StoredWorld.Key, () => new Machine<TCommand, TQuery, TResult, TState>(release), options);

        public override bool IsLeader => _group.IsLeader;

        public override int BondCount => _group.Bonds.Count;

        public override async Task ExecuteAsync(IEnumerable<(int Amount, Addition? Used)> commands) =>
            await _group.ExecuteManyAsync(commands.Select(command => (TCommand)release.CreateValue("Command", command.Amount, command.Used)), new CallOptions());

        public override async Task<string> QueryAsync(Addition? used, Consistency consistency) =>
            (string)Get((await _group.QueryAsync((TQuery)release.CreateValue("Query", 0, used), consistency)).Result!, "Digest")!;

        public override async Task StepDownAsync() => await _group.StepDownAsync();
    }

    [WireName("generated")]
    private sealed class Machine<TCommand, TQuery, TResult, TState>(GeneratedRelease release) : IStateMachine<TCommand, TQuery, TResult>, ISnapshotable<TState>
        where TCommand : class
        where TState : class
    {
        [JsonIgnore]
        private readonly GeneratedRelease _release = release;

        public TState State { get; set; } = (TState)Create(release.State, 0L, release.ToKind(0), release.CreateValue("Item", 0, used: null));

        public UniqueId Signature => UniqueId.From("generated v1");

        public IStateSync StateSync => new SnapshotSync(typeof(Lines)) { RetainedCommands = 5 };

        public void Apply(TCommand command, in ApplyContext context)
        {
            var used = _release.FindUsed(command);
            Set(State, "Hash", Mix((long)Get(State, "Hash")!, (int)Get(command, "Amount")!, used));
            if (used is { Kind: AdditionKind.StoredProperty })
                Set(State, used.Name, (int)Get(State, used.Name)! + 1);
            if (used is not { IsProperty: false })
                return;
            Set(State, "Kind", Get(command, "Kind"));
            Set(State, "Last", _release.CreateValue("Item", 0, used));
        }

        public TResult Query(TQuery query)
        {
            var stored = _release.Additions.Where(static addition => addition.Kind == AdditionKind.StoredProperty)
                .Select(addition => (addition.Id, (int)Get(State, addition.Name)! - addition.Default));
            return (TResult)Create(_release.Result, Describe((long)Get(State, "Hash")!, _release.FindUsed(Get(State, "Last")!), stored), Get(State, "Kind"));
        }
    }
}
