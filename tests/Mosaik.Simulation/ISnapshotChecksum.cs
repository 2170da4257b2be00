using System.IO.Hashing;
using Mosaik.Groups;

namespace Mosaik.Simulation;

/// <summary>Lets the members and the <see cref="StateHashOracle"/> compare a state machine whose equal states have equal snapshots.</summary>
internal interface ISnapshotChecksum : ISnapshotable, IStateChecksum
{
    ulong? IStateChecksum.GetChecksum()
    {
        var hash = new XxHash3();
        foreach (var chunk in Save())
            hash.Append(chunk.Span);
        return hash.GetCurrentHashAsUInt64();
    }
}
