namespace Mosaik;

/// <summary>The service through which the testing package takes over the nodes of a host, without depending on the hosting package.</summary>
internal interface ITestCluster
{
    /// <summary>Whether replicas have yet to start. A test starts them one after another, so a starting host must not wait for a quorum.</summary>
    bool IsAwaitingReplicas { get; }

    /// <summary>Replaces the options that identify a node or connect it to other nodes and to stored data.</summary>
    NetworkOptions Isolate(string network, NetworkOptions options);

    /// <summary>Reports that a node has started and has opened its registered components.</summary>
    void OnOpened(Network node);
}
