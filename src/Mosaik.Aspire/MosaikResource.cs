using Aspire.Hosting.ApplicationModel;
using Mosaik.Aspire.Driver;

namespace Mosaik.Aspire;

/// <summary>A Mosaik network of an application. Nothing is deployed for it: it consists of the resources that refer to it.</summary>
public sealed class MosaikResource : Resource
{
    internal MosaikResource(string name, ParameterResource key, int? replicas)
        : base(name)
    {
        (Key, Replicas) = (key, replicas);
        Contact = new FirstContact(name, key);
    }

    /// <summary>The key of the network.</summary>
    public ParameterResource Key { get; }

    /// <summary>How many replicas vote; null = the settings of each project say it.</summary>
    public int? Replicas { get; }

    internal FirstContact Contact { get; }

    /// <summary>The resources that refer to it.</summary>
    internal List<IResource> Members { get; } = [];

    /// <summary>Where published members find each other; null = at their own names.</summary>
    internal IReadOnlyList<string>? PublishedPeers { get; set; }
}
