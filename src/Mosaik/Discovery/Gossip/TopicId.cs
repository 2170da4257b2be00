using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip;

/// <summary>The 32-byte id of a gossip topic. Mosaik uses a single topic, whose id is the network id.</summary>
internal readonly record struct TopicId(UniqueId Value)
{
    public static TopicId FromNetworkId(NetworkId network) => new(network);

    public override string ToString() => Value.ToAbbreviatedString(10);
}
