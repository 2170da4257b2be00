using Aspire.Hosting.ApplicationModel;
using Mosaik.Aspire.Driver;

namespace Mosaik.Aspire;

/// <summary>
/// Represents a Mosaik network in an Aspire application. Nothing is deployed for it: the network consists of the
/// resources that reference it.
/// </summary>
public sealed class MosaikResource : Resource
{
    internal MosaikResource(string name, ParameterResource key, int? replicas)
        : base(name)
    {
        (Key, Replicas) = (key, replicas);
        SeedNode = new AppHostSeedNode(name, key);
    }

    /// <summary>The parameter that holds the network key.</summary>
    public ParameterResource Key { get; }

    /// <summary>The number of voting replicas, or null if each project's configuration sets it.</summary>
    public int? Replicas { get; }

    internal AppHostSeedNode SeedNode { get; }

    /// <summary>The resources that reference this network.</summary>
    internal List<IResource> Members { get; } = [];

    /// <summary>The seed addresses of a published deployment. Null uses the members' resource names.</summary>
    internal IReadOnlyList<string>? PublishedPeers { get; set; }
}
