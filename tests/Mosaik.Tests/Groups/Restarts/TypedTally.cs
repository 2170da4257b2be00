using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A <see cref="Tally"/> with typed snapshots.</summary>
internal sealed class TypedTally(string signature = "v1") : IStateMachine<long, Unit, long>, ISnapshotable<long>
{
    public long State { get; set; }

    public UniqueId Signature => UniqueId.From(signature);

    public void Apply(long command, in ApplyContext context) => State += command;

    public long Query(Unit query) => State;
}
