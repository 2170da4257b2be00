using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The method by which a new or lagging member catches up: <see cref="LogReplaySync"/> or <see cref="SnapshotSync"/>.
/// </summary>
public interface IStateSync
{
    /// <summary>Gets a fingerprint of the method and its options, which is part of the group id. It must not change after joining.</summary>
    UniqueId Signature { get; }
}
