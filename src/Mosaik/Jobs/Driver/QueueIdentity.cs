using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver;

/// <summary>The name of a work queue, and the wire name of its format or, with postcard, of its payload type.</summary>
internal sealed record QueueIdentity(string Name, string Type)
{
    public GroupKey Key => GroupKey.FromName(StoreId.From(Name));

    public UniqueId Signature => QueueType.Instance.SignatureOf(Name, [Type]);
}
