using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol;

// A journal whose last segment file is missing would look intact, although it lacks the latest votes and entries. To detect this, the name
// of an empty marker file records the number of the newest segment.
internal sealed partial class JournalFiles
{
    public const string MarkerExtension = ".newest";

    private ulong _segmentInNewestMarker;

    /// <summary>
    /// Checks that the segment named by the marker, or a later segment, exists. Call this method before modifying the directory.
    /// </summary>
    /// <exception cref="JournalDamagedException">The segment is missing.</exception>
    public static void VerifyNewestSegmentExists(IDisk disk)
    {
        var names = disk.ListFiles();
        var highestMarker = names.Max(static name => ParseFileNumber(name, MarkerExtension)); // null if there is no marker file
        if (highestMarker is { } newest && !names.Any(name => ParseFileNumber(name, SegmentExtension) >= newest))
            throw new JournalDamagedException($"{FormatFileName(newest, SegmentExtension)} is missing");
    }

    /// <summary>
    /// Points the marker at the current segment. Called before a batch is acknowledged. A deleted marker may reappear after a power
    /// failure, which is harmless because only the highest number is checked.
    /// </summary>
    public void UpdateNewestMarker()
    {
        if (_segmentInNewestMarker == _segment.Number)
            return;
        _segmentInNewestMarker = _segment.Number;
        var name = FormatFileName(_segment.Number, MarkerExtension);
        _disk.CreateFile(name).Dispose();
        _disk.FlushDirectory();
        DeleteNewestSegmentMarkers(_disk, except: name);
    }

    private static void DeleteNewestSegmentMarkers(IDisk disk, string? except = null)
    {
        foreach (var name in disk.ListFiles().Where(name => name != except && ParseFileNumber(name, MarkerExtension) is not null))
            disk.Delete(name);
    }
}
