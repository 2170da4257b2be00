using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;
using Mosaik.Storage;
using Mosaik.Storage.Driver;

namespace Mosaik.Cli.Folders;

/// <summary>An archive of the files of one group (docs/protocol/backup.md). It does not contain the node identity key.</summary>
/// <param name="Group">The group.</param>
/// <param name="Network">The group's network.</param>
/// <param name="NeedsSecret">Whether the node's identity key was configured instead of stored in its data directory.</param>
/// <param name="Files">The files, verified against the backup's checksums.</param>
internal sealed record BackupFile(GroupId Group, NetworkId Network, bool NeedsSecret, FrozenFolder Files) : IDisposable
{
    private const uint Format = 1;
    private const int HeadBytes = 96, HeadSumAt = 88, NameBytes = 24, FileHeadBytes = NameBytes + sizeof(long), SumBytes = sizeof(ulong);

    private static ReadOnlySpan<byte> Magic => "MOSKBAK1"u8;

    /// <summary>Writes a new backup, which appears under its name only when it is completely on disk.</summary>
    /// <returns>The size in bytes.</returns>
    public static long Write(
        string path, NodeFolder node, GroupId group, IEnumerable<(string Name, FrozenFile File)> files, CancellationToken cancellation) =>
        NewFile.Write(path, "a backup", target =>
        {
            var length = files.Aggregate((long)HeadBytes, (at, file) =>
                Append(target, at, file.Name, file.Name == StoredGroup.AboutName ? WithClusterId(file.File, node) : file.File, cancellation));
            target.Write(0, HeadOf(node, group, length));
            return length;
        });

    /// <summary>Opens a backup and verifies all of its content.</summary>
    /// <exception cref="ToolException">The file is not a backup, is truncated or corrupted, or was written by a later version.</exception>
    public static BackupFile Open(string path, CancellationToken cancellation)
    {
        if (!File.Exists(path))
            throw new ToolException($"the file '{path}' does not exist");
        SystemFile source;
        try
        {
            source = new SystemFile(path, FileAccess.Read);
        }
        catch (NotSupportedException)
        {
            throw NoFile(path);
        }

        try
        {
            var head = ReadHead(source, path);
            return new BackupFile(
                GroupId.FromRaw(head.AsSpan(16, UniqueId.Length)),
                NetworkId.FromRaw(head.AsSpan(48, UniqueId.Length)),
                head[12] != 0,
                new FrozenFolder(path, ReadFiles(source, path, cancellation), [source]));
        }
        catch (Exception error)
        {
            source.Dispose();
            if (error is NotSupportedException)
                throw NoFile(path);
            throw;
        }
    }

    public void Dispose() => Files.Dispose();

    /// <summary>Appends the cluster id to the file <c>group</c>, because earlier versions reject a backup with an unknown file.</summary>
    private static FrozenFile WithClusterId(FrozenFile about, NodeFolder node)
    {
        using var root = FrozenFolder.OfText(node.Path, ClusterFile.Name);
        var ids = string.Join(' ', ClusterFile.Parse(TextFile.ReadText(root, ClusterFile.Name)));
        return ids.Length == 0 ? about : new FrozenFile((byte[])[.. about.ReadAll(), .. Encoding.UTF8.GetBytes($"{ClusterFile.Name}: {ids}\n")]);
    }

    private static byte[] HeadOf(NodeFolder node, GroupId group, long length)
    {
        var head = new byte[HeadBytes];
        Magic.CopyTo(head);
        BinaryPrimitives.WriteUInt32LittleEndian(head.AsSpan(8), Format);
        head[12] = node.HasKey ? (byte)0 : (byte)1;
        group.CopyTo(head.AsSpan(16));
        node.Network.CopyTo(head.AsSpan(48));
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(80), length);
        BinaryPrimitives.WriteUInt64LittleEndian(head.AsSpan(HeadSumAt), XxHash3.HashToUInt64(head.AsSpan(0, HeadSumAt)));
        return head;
    }

    private static long Append(IDiskFile target, long at, string name, FrozenFile file, CancellationToken cancellation)
    {
        var (head, sum) = (new byte[FileHeadBytes], new XxHash3());
        Encoding.ASCII.GetBytes(name, head);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(NameBytes), file.Length);
        sum.Append(head);
        target.Write(at, head);
        at += head.Length;
        foreach (var (offset, piece) in file.Pieces(cancellation))
        {
            sum.Append(piece.Span);
            target.Write(at + offset, piece.Span);
        }

        BinaryPrimitives.WriteUInt64LittleEndian(head, sum.GetCurrentHashAsUInt64());
        target.Write(at + file.Length, head.AsSpan(0, SumBytes));
        return at + file.Length + SumBytes;
    }

    private static byte[] ReadHead(SystemFile source, string path)
    {
        var head = new byte[HeadBytes];
        source.Read(0, head);
        if (!head.AsSpan().StartsWith(Magic))
            throw new ToolException($"'{path}' is not a backup written by 'mosaik group backup'");
        if (source.Length < HeadBytes)
            throw new ToolException(
                $"'{path}' is truncated: it has only {source.Length} bytes; copy it again, or use another backup");
        if (BinaryPrimitives.ReadUInt64LittleEndian(head.AsSpan(HeadSumAt)) != XxHash3.HashToUInt64(head.AsSpan(0, HeadSumAt)))
            throw Damaged(path, "in its header");
        if (BinaryPrimitives.ReadUInt32LittleEndian(head.AsSpan(8)) is not Format and var format)
            throw new ToolException(
                $"'{path}' has format {format}, which was written by a later version of Mosaik; "
                + "restore it with that version");
        var length = BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(80));
        if (source.Length < length)
            throw new ToolException(
                $"'{path}' is truncated: it has {source.Length} of {length} bytes; copy it again, "
                + "or use another backup");
        return source.Length == length ? head : throw Damaged(path, "by extra bytes at its end");
    }

    private static Dictionary<string, FrozenFile> ReadFiles(SystemFile source, string path, CancellationToken cancellation)
    {
        var files = new Dictionary<string, FrozenFile>(StringComparer.Ordinal);
        var head = new byte[FileHeadBytes];
        for (long at = HeadBytes; at < source.Length;)
        {
            source.Read(at, head);
            var name = Encoding.ASCII.GetString(head, 0, NameBytes).TrimEnd('\0');
            var length = BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(NameBytes));

            // Validate the name, because it becomes part of a path.
            if (!(name == StoredGroup.AboutName || FrozenFolder.IsOfJournal(name)) || length < 0 || length > source.Length - at - FileHeadBytes - SumBytes)
                throw Damaged(path, $"at byte {at}");
            var (file, sum) = (new FrozenFile(source, at + FileHeadBytes, length), new XxHash3());
            sum.Append(head);
            foreach (var (_, piece) in file.Pieces(cancellation))
                sum.Append(piece.Span);
            source.Read(at += FileHeadBytes + length, head.AsSpan(0, SumBytes));
            if (BinaryPrimitives.ReadUInt64LittleEndian(head) != sum.GetCurrentHashAsUInt64() || !files.TryAdd(name, WithUnusedBlocks(file)))
                throw Damaged(path, $"in its copy of '{name}'");
            at += SumBytes;
        }

        return files;
    }

    /// <summary>
    /// Restores the zeros after a segment's last batch, which a backup omits. Without them the segment would appear truncated.
    /// </summary>
    private static FrozenFile WithUnusedBlocks(FrozenFile file)
    {
        var block = new byte[JournalBlock.Size];
        file.Read(0, block);
        return SegmentHeader.TryRead(block, out var header) && header.Length > file.Length ? new FrozenFile(file, 0, header.Length) : file;
    }

    private static ToolException NoFile(string path) =>
        new(
            $"'{path}' is a pipe, but a backup must be a regular file because it is read twice; "
            + "save it to a file first");

    private static ToolException Damaged(string path, string where) =>
        new($"'{path}' is corrupted {where}; copy it again, or use another backup");
}
