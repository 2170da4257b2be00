using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>Measures heap and disk usage. A simulated node has no probe, so that the simulation stays deterministic.</summary>
internal interface IResourceProbe
{
    long HeapLimit { get; }

    HeapSample ReadHeap();

    /// <summary>Starts a full garbage collection, in the background if possible.</summary>
    void CollectGarbage();

    /// <summary>Returns the free bytes of the volume, and the size of all files in the directory. The call blocks.</summary>
    (long Free, long Files) ReadDisk(string directory);
}
