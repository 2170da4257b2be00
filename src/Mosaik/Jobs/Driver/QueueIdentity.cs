using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// Identifies a work queue. With the Postcard serialization format, <c>Type</c> is the wire name of the payload type. With any other
/// format, <c>Type</c> is the wire name of the format.
/// </summary>
internal sealed record QueueIdentity(string Name, string Type)
{
    public GroupKey Key => GroupKey.FromName(StoreId.From(Name));

    public UniqueId Signature => QueueType.Instance.ComputeSignature(Name, [Type]);
}
