using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text;
using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Cli.DataDirectories;

/// <summary>
/// An archive of the files of one Raft group (docs/protocol/backup.md): a header, then each file's name, length, content and checksum.
/// <c>Files</c> is a read-only (frozen) view of the verified content. The archive never contains the node identity key.
/// <c>NeedsConfiguredIdentityKey</c> records that this key came from the configuration instead of the data directory.
/// </summary>
internal sealed record BackupFile(GroupId Group, NetworkId Network, bool NeedsConfiguredIdentityKey, FrozenDirectory Files) : IDisposable
{
    private const uint FormatVersion = 1;
    private const int VersionOffset = 8, ConfiguredKeyOffset = 12, GroupOffset = 16, NetworkOffset = 48, LengthOffset = 80, HeaderChecksumOffset = 88;
    private const int HeaderBytes = 96, NameBytes = 24, FileHeaderBytes = NameBytes + sizeof(long), ChecksumBytes = sizeof(ulong);

    private static ReadOnlySpan<byte> Magic => "MOSKBAK1"u8;

    /// <summary>Writes a backup atomically: the file appears at <paramref name="path"/> only after all content is on disk.</summary>
    /// <returns>The size in bytes.</returns>
    public static long Write(
        string path, NodeDirectory nodeDirectory, GroupId group, IEnumerable<(string Name, FrozenFile File)> files, CancellationToken cancellation) =>
        NewFile.Write(path, "a backup", target =>
        {
            long length = HeaderBytes;
            foreach (var (name, file) in files)
                length = Append(target, length, name, name == StoredGroup.MetadataFileName ? WithClusterIds(file, nodeDirectory) : file, cancellation);
            target.Write(0, CreateHeader(nodeDirectory, group, length));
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
            throw CreateNotRegularFileError(path);
        }

        try
        {
            var header = ReadHeader(source, path);
            return new BackupFile(
                GroupId.FromRaw(header.AsSpan(GroupOffset, UniqueId.Length)),
                NetworkId.FromRaw(header.AsSpan(NetworkOffset, UniqueId.Length)),
                header[ConfiguredKeyOffset] != 0,
                new FrozenDirectory(path, ReadFiles(source, path, cancellation), [source]));
        }
        catch (Exception error)
        {
            source.Dispose();
            if (error is NotSupportedException)
                throw CreateNotRegularFileError(path);
            throw;
        }
    }

    public void Dispose() => Files.Dispose();

    /// <summary>
    /// Appends the cluster's ids to the group's metadata file. (There are several if several leaders created one concurrently.) The ids are
    /// not archived as a separate file, because earlier Mosaik versions reject a backup that contains an unknown file.
    /// </summary>
    private static FrozenFile WithClusterIds(FrozenFile metadata, NodeDirectory nodeDirectory)
    {
        using var root = FrozenDirectory.CaptureTextFile(nodeDirectory.Path, ClusterFile.Name);
        var ids = string.Join(' ', ClusterFile.Parse(TextFile.ReadText(root, ClusterFile.Name)));
        return ids.Length == 0 ? metadata : new FrozenFile((byte[])[.. metadata.ReadAll(), .. Encoding.UTF8.GetBytes($"{ClusterFile.Name}: {ids}\n")]);
    }

    private static byte[] CreateHeader(NodeDirectory nodeDirectory, GroupId group, long length)
    {
        var header = new byte[HeaderBytes];
        Magic.CopyTo(header);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(VersionOffset), FormatVersion);
        header[ConfiguredKeyOffset] = nodeDirectory.HasIdentityKey ? (byte)0 : (byte)1;
        group.CopyTo(header.AsSpan(GroupOffset));
        nodeDirectory.Network.CopyTo(header.AsSpan(NetworkOffset));
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(LengthOffset), length);
        BinaryPrimitives.WriteUInt64LittleEndian(header.AsSpan(HeaderChecksumOffset), XxHash3.HashToUInt64(header.AsSpan(0, HeaderChecksumOffset)));
        return header;
    }

    private static long Append(IDiskFile target, long position, string name, FrozenFile file, CancellationToken cancellation)
    {
        var (header, checksum) = (new byte[FileHeaderBytes], new XxHash3());
        Encoding.ASCII.GetBytes(name, header);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(NameBytes), file.Length);
        checksum.Append(header);
        target.Write(position, header);
        position += header.Length;
        foreach (var (offset, chunk) in file.ReadChunks(cancellation))
        {
            checksum.Append(chunk.Span);
            target.Write(position + offset, chunk.Span);
        }

        BinaryPrimitives.WriteUInt64LittleEndian(header, checksum.GetCurrentHashAsUInt64()); // reuses the header's buffer
        target.Write(position + file.Length, header.AsSpan(0, ChecksumBytes));
        return position + file.Length + ChecksumBytes;
    }

    private static byte[] ReadHeader(SystemFile source, string path)
    {
        var header = new byte[HeaderBytes];
        source.Read(0, header);
        if (!header.AsSpan().StartsWith(Magic))
            throw new ToolException($"'{path}' is not a backup written by 'mosaik group backup'");
        if (source.Length < HeaderBytes)
            throw new ToolException($"'{path}' is truncated: it has only {source.Length} bytes; copy it again, or use another backup");
        if (BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(HeaderChecksumOffset)) != XxHash3.HashToUInt64(header.AsSpan(0, HeaderChecksumOffset)))
            throw CreateCorruptionError(path, "in its header");
        var format = BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(VersionOffset));
        if (format != FormatVersion)
            throw new ToolException($"'{path}' has format {format}, which was written by a later version of Mosaik; restore it with that version");
        var length = BinaryPrimitives.ReadInt64LittleEndian(header.AsSpan(LengthOffset));
        if (source.Length < length)
            throw new ToolException($"'{path}' is truncated: it has {source.Length} of {length} bytes; copy it again, or use another backup");
        return source.Length == length ? header : throw CreateCorruptionError(path, "by extra bytes at its end");
    }

    private static Dictionary<string, FrozenFile> ReadFiles(SystemFile source, string path, CancellationToken cancellation)
    {
        var files = new Dictionary<string, FrozenFile>(StringComparer.Ordinal);
        var header = new byte[FileHeaderBytes];
        for (long position = HeaderBytes; position < source.Length;)
        {
            source.Read(position, header);
            var name = Encoding.ASCII.GetString(header, 0, NameBytes).TrimEnd('\0');
            var length = BinaryPrimitives.ReadInt64LittleEndian(header.AsSpan(NameBytes));

            // Validate the name, because it becomes part of a path.
            var isValidName = name == StoredGroup.MetadataFileName || FrozenDirectory.IsJournalFile(name);
            if (!isValidName || length < 0 || length > source.Length - position - FileHeaderBytes - ChecksumBytes)
                throw CreateCorruptionError(path, $"at byte {position}");
            var file = new FrozenFile(source, position + FileHeaderBytes, length);
            var checksum = new XxHash3();
            checksum.Append(header);
            foreach (var (_, chunk) in file.ReadChunks(cancellation))
                checksum.Append(chunk.Span);
            position += FileHeaderBytes + length;
            source.Read(position, header.AsSpan(0, ChecksumBytes)); // reuses the header's buffer
            if (BinaryPrimitives.ReadUInt64LittleEndian(header) != checksum.GetCurrentHashAsUInt64() || !files.TryAdd(name, RestorePadding(file)))
                throw CreateCorruptionError(path, $"in its copy of '{name}'");
            position += ChecksumBytes;
        }

        return files;
    }

    /// <summary>Restores a log segment's trailing zeros, which backups omit. Without them the segment would appear truncated.</summary>
    private static FrozenFile RestorePadding(FrozenFile file)
    {
        var block = new byte[JournalBlock.Size];
        file.Read(0, block);
        return SegmentHeader.TryRead(block, out var header) && header.Length > file.Length ? new FrozenFile(file, 0, header.Length) : file;
    }

    private static ToolException CreateNotRegularFileError(string path) =>
        new($"'{path}' is a pipe, but a backup must be a regular file because it is read twice; save it to a file first");

    private static ToolException CreateCorruptionError(string path, string location) =>
        new($"'{path}' is corrupted {location}; copy it again, or use another backup");
}
