using Mosaik.FileSystem;

namespace Mosaik.Groups.Persistence.Protocol;

// A journal that has lost its last segment looks intact, but lacks the latest votes and entries. An empty marker file therefore names that segment.
internal sealed partial class JournalFiles
{
    /// <summary>The file extension of the marker.</summary>
    public const string MarkerExtension = ".newest";

    private ulong _markedSegment;

    /// <summary>Checks that the segment named by the marker, or a later one, exists. It must be called before the directory is modified.</summary>
    /// <exception cref="JournalDamagedException">The segment is missing.</exception>
    public static void CheckNewest(IDisk disk)
    {
        var names = disk.List();
        if (names.Max(static name => NumberOf(name, MarkerExtension)) is { } newest && !names.Any(name => NumberOf(name, SegmentExtension) >= newest))
            throw new JournalDamagedException($"{NameOf(newest, SegmentExtension)} is missing");
    }

    /// <summary>Updates the marker before a batch is acknowledged. An older marker that a power failure brings back is harmless.</summary>
    public void UpdateNewestMarker()
    {
        if (_markedSegment == _segment.Number)
            return;
        var name = NameOf(_markedSegment = _segment.Number, MarkerExtension);
        _disk.CreateFile(name).Dispose();
        _disk.FlushDirectory();
        DeleteMarkers(_disk, except: name);
    }

    private static void DeleteMarkers(IDisk disk, string? except = null)
    {
        foreach (var name in disk.List().Where(name => name != except && NumberOf(name, MarkerExtension) is not null))
            disk.Delete(name);
    }
}
