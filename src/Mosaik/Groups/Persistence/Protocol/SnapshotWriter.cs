using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// Writes a state, piece by piece, under a name that no start looks at; it counts once the journal goes on from it
/// (<see cref="JournalFiles.Checkpoint"/>).
/// </summary>
internal sealed class SnapshotWriter : IDisposable
{
    /// <summary>Before each piece: its length and its sum.</summary>
    public const int PieceHead = sizeof(uint) + sizeof(ulong);

    /// <summary>Stands for a length behind the last piece; the number of pieces follows.</summary>
    public const uint End = uint.MaxValue;

    // Below the threshold of the large object heap, so that saving a small state does not cause a full garbage collection.
    private const int BufferLength = 64 * 1024;

    private readonly IDiskFile _file;
    private readonly byte[] _buffer = new byte[BufferLength];
    private long _at = JournalBlock.Size;
    private int _used;
    private ulong _pieces;

    public SnapshotWriter(IDisk disk)
    {
        Disk = disk;
        _file = disk.CreateFile(Name);
    }

    /// <summary>The name until then.</summary>
    public static string Name => "state.tmp";

    /// <summary>Where it lies.</summary>
    public IDisk Disk { get; }

    /// <summary>Bytes so far.</summary>
    public long Length => _at + _used;

    /// <summary>The next piece.</summary>
    public void Write(ReadOnlySpan<byte> piece)
    {
        WriteHead((uint)piece.Length, XxHash3.HashToUInt64(piece));
        Add(piece);
        _pieces++;
    }

    /// <summary>Nothing follows: the state is on the disk afterwards, but for the first block.</summary>
    public void Complete()
    {
        WriteHead(End, _pieces);
        Empty();
        _file.Flush();
    }

    /// <summary>Puts the first block in front of it.</summary>
    public void WriteHeader(in SnapshotHeader header)
    {
        Span<byte> block = stackalloc byte[JournalBlock.Size];
        header.Write(block);
        _file.Write(0, block);
        _file.Flush();
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();

    private void WriteHead(uint length, ulong sum)
    {
        Span<byte> head = stackalloc byte[PieceHead];
        BinaryPrimitives.WriteUInt32LittleEndian(head, length);
        BinaryPrimitives.WriteUInt64LittleEndian(head[sizeof(uint)..], sum);
        Add(head);
    }

    private void Add(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > _buffer.Length - _used)
            Empty();
        if (bytes.Length > _buffer.Length)
        {
            _file.Write(_at, bytes);
            _at += bytes.Length;
            return;
        }

        bytes.CopyTo(_buffer.AsSpan(_used));
        _used += bytes.Length;
    }

    private void Empty()
    {
        _file.Write(_at, _buffer.AsSpan(0, _used));
        _at += _used;
        _used = 0;
    }
}
