using System.Runtime.InteropServices;

namespace Mosaik.Backups.Driver;

/// <summary>Converts between the content of an object and the streams that cloud SDKs use.</summary>
internal static class ObjectContent
{
    public static MemoryStream OpenStream(ReadOnlyMemory<byte> content) => MemoryMarshal.TryGetArray(content, out var bytes) && bytes.Array is { } array
        ? new MemoryStream(array, bytes.Offset, bytes.Count, writable: false)
        : new MemoryStream(content.ToArray(), writable: false);

    /// <exception cref="IOException">The announced length is too large, or the response ends early.</exception>
    public static async Task<byte[]> ReadAsync(Stream response, long length, CancellationToken cancellationToken)
    {
        if (length is < 0 or > BackupStore.MaxObjectBytes)
            throw new IOException($"The store has announced an object of {length} bytes, which cannot be part of a backup.");
        var content = new byte[length];
        await response.ReadExactlyAsync(content, cancellationToken).ConfigureAwait(false);
        return content;
    }
}
