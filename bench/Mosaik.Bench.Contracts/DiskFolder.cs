namespace Mosaik.Bench.Contracts;

/// <summary>A folder on the disk that is measured, for one run of one member. bench/peers.sh puts etcd's beside it.</summary>
public sealed class DiskFolder : IDisposable
{
    // Not /tmp, which is often in memory.
    private static readonly string Root = Environment.GetEnvironmentVariable("MOSAIK_BENCH_DISK") is { Length: > 0 } chosen ? chosen
        : Directory.Exists("/var/tmp") ? "/var/tmp"
        : System.IO.Path.GetTempPath();

    public string Path { get; } = Directory.CreateDirectory(System.IO.Path.Combine(Root, $"mosaik-bench-{Guid.NewGuid():N}")).FullName;

    /// <summary>Of all files in it.</summary>
    public long Bytes => new DirectoryInfo(Path).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length);

    public void Dispose() => Directory.Delete(Path, recursive: true);
}
