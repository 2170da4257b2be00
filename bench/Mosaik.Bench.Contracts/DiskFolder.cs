namespace Mosaik.Bench.Contracts;

/// <summary>
/// A temporary data directory for one run of one member, on the disk under test. bench/peers.sh puts etcd's data on the same disk.
/// </summary>
public sealed class DiskFolder : IDisposable
{
    // Not /tmp, which is often in memory.
    private static readonly string Root = Environment.GetEnvironmentVariable("MOSAIK_BENCH_DISK") is { Length: > 0 } chosen ? chosen
        : Directory.Exists("/var/tmp") ? "/var/tmp"
        : System.IO.Path.GetTempPath();

    public string Path { get; } = Directory.CreateDirectory(System.IO.Path.Combine(Root, $"mosaik-bench-{Guid.NewGuid():N}")).FullName;

    /// <summary>The total size of all files in the directory.</summary>
    public long Bytes => new DirectoryInfo(Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
