using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

/// <summary>Reads the measurements of the garbage collector and of the file system.</summary>
internal sealed class SystemProbe : IResourceProbe
{
    public long HeapLimit { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    public HeapSample ReadHeap()
    {
        var (blocking, background) = (GC.GetGCMemoryInfo(GCKind.FullBlocking), GC.GetGCMemoryInfo(GCKind.Background));
        var lastCollection = blocking.Index > background.Index ? blocking : background;
        return new(lastCollection.Index, LiveBytes: lastCollection.PromotedBytes, AllocatedBytes: GC.GetTotalMemory(forceFullCollection: false));
    }

    public void CollectGarbage() => GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);

    public (long Free, long Files) ReadDisk(string directory)
    {
        // Exists caches the file's status, so Length does not throw for a file that compaction has just deleted.
        var fileBytes = new DirectoryInfo(directory).EnumerateFiles("*", new EnumerationOptions { RecurseSubdirectories = true })
            .Sum(static file => file.Exists ? file.Length : 0);
        var drive = new DriveInfo(directory);
        return drive.TotalSize > 0 ? (drive.AvailableFreeSpace, fileBytes) : throw new IOException("The file system does not report its size.");
    }
}
