using System.Buffers;
using Mosaik.FileSystem;
using Mosaik.Postcard;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Writes a batch of write-ahead log records to a file, without an fsync. The format is a header, the body, and zeros up to the next block
/// boundary. All methods fill in the header's body length.
/// </summary>
internal static class BatchWriter
{
    /// <summary>Writes with one system call, and returns the size of the batch including the padding.</summary>
    public static long Write(IDiskFile file, long position, JournalBatch batch, BatchHeader header)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(checked((int)BatchHeader.GetBatchSize(batch.MaxBodyBytes)));
        try
        {
            return JournalBlock.RoundUp(Write(file, position, batch, header, buffer));
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Serializes the batch into <paramref name="buffer"/> and writes it from there. Returns its length without the padding.</summary>
    public static int Write(IDiskFile file, long position, JournalBatch batch, BatchHeader header, Span<byte> buffer)
    {
        var writer = new PostcardWriter(buffer[BatchHeader.Length..]);
        batch.Write(ref writer);
        var bytes = buffer[..(int)BatchHeader.GetBatchSize(writer.Position)];
        bytes[(BatchHeader.Length + writer.Position)..].Clear();
        (header with { BodyLength = writer.Position }).Write(bytes);
        file.Write(position, bytes);
        return BatchHeader.Length + writer.Position;
    }

    /// <summary>Produces the same output as a single write, using a buffer of only about <paramref name="chunkBytes"/> bytes.</summary>
    /// <remarks>
    /// The body is serialized twice: first to write it and measure its length, then to compute the checksum, which covers the header's
    /// length field before the body. A buffer for the whole batch would be slower because of page faults, and the array pool would keep
    /// that buffer alive.
    /// </remarks>
    public static long WriteInChunks(IDiskFile file, long position, JournalBatch batch, BatchHeader header, int chunkBytes)
    {
        var bodyOffset = position + BatchHeader.Length;
        var bodyLength = 0;
        batch.WriteChunks(chunkBytes, chunk =>
        {
            file.Write(bodyOffset + bodyLength, chunk);
            bodyLength += chunk.Length;
        });
        var size = BatchHeader.GetBatchSize(bodyLength);
        file.Write(bodyOffset + bodyLength, new byte[size - BatchHeader.Length - bodyLength]);

        Span<byte> headerBytes = stackalloc byte[BatchHeader.Length];
        var checksum = (header with { BodyLength = bodyLength }).WriteFields(headerBytes);
        batch.WriteChunks(chunkBytes, checksum.Append);
        BatchHeader.WriteChecksum(headerBytes, checksum);
        file.Write(position, headerBytes);
        return size;
    }
}
