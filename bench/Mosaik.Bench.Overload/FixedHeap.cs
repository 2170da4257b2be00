using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Bench.Overload;

/// <summary>Gives a simulated node a heap limit. Below 144 MiB, the default memory quota is a third of that limit.</summary>
internal sealed class FixedHeap(int mebibytes) : IResourceProbe
{
    public long HeapLimit => (long)mebibytes << 20;

    public HeapSample ReadHeap() => new(CollectionIndex: 0, LiveBytes: 0, AllocatedBytes: 0);

    public void CollectGarbage()
    {
        // The reported heap never changes.
    }

    public (long Free, long Files) ReadDisk(string directory) => (Usage.Unlimited, 0);
}
