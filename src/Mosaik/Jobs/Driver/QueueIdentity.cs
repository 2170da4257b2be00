using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Identifies a work queue. <c>Type</c> is the wire name of the payload type with Postcard serialization, and otherwise of the format.
/// <c>Signature</c> is the fingerprint of the state machine and <c>Type</c>, on which all members must agree.
/// </summary>
internal sealed record QueueIdentity(string Name, string Type)
{
    public GroupKey Key => GroupKey.FromName(StoreId.From(Name));

    public UniqueId Signature => QueueType.Instance.ComputeSignature(Name, [Type]);

    /// <summary>Hashes the name, the type, the secret and the ticket validators, on which a client must agree with the members.</summary>
    public GroupId ComputeIdWithoutSafety(WorkQueueOptions options) => QueueType.Instance.ComputeBaseId(StoreId.From(Name), [Type], options);
}
