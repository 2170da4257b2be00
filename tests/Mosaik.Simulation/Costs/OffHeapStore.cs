using Mosaik.Backups.Driver;

namespace Mosaik.Simulation.Costs;

/// <summary>An object store that keeps the content in a temporary file, so that the backup stays out of the measured heap.</summary>
internal sealed class OffHeapStore(FileStream file) : BackupStore
{
    private readonly SortedList<string, (long Offset, int Length)> _objects = new(StringComparer.Ordinal);

    public override Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        Task.FromResult(_objects.TryAdd(name, (Append(content.Span), content.Length)));

    public override Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken) => Task.FromResult(Read(name));

    public override IAsyncEnumerable<StoredObject> ListAsync(string prefix, CancellationToken cancellationToken) => _objects
        .Where(item => item.Key.StartsWith(prefix, StringComparison.Ordinal))
        .Select(static item => new StoredObject(item.Key, item.Value.Length)).ToList().ToAsyncEnumerable();

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) => Task.FromResult(_objects.Remove(name));

    public override void Dispose()
    {
        // The store outlives the nodes.
    }

    private long Append(ReadOnlySpan<byte> content)
    {
        var offset = file.Seek(0, SeekOrigin.End);
        file.Write(content);
        return offset;
    }

    private byte[]? Read(string name)
    {
        if (!_objects.TryGetValue(name, out var place))
            return null;
        var content = new byte[place.Length];
        file.Position = place.Offset;
        file.ReadExactly(content);
        return content;
    }
}
