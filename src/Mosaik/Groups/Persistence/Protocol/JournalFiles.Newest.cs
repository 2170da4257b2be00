using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Protocol;

// Without its last segment a journal looks whole, and has forgotten what was promised last. So an empty file names that segment.
internal sealed partial class JournalFiles
{
    /// <summary>The ending of the marker that names the last segment.</summary>
    public const string NewestEnding = ".newest";

    private ulong _named;

    /// <summary>Before anything is changed in a folder: is the segment there that was the last one?</summary>
    /// <exception cref="JournalDamagedException">It is not.</exception>
    public static void CheckNewest(IDisk disk)
    {
        var names = disk.List();
        if (names.Max(static name => NumberOf(name, NewestEnding)) is { } newest && !names.Any(name => NumberOf(name, SegmentExtension) >= newest))
            throw new JournalDamagedException($"{NameOf(newest, SegmentExtension)} is missing");
    }

    /// <summary>After a batch, before anything is promised by it. An older mark that a power cut brings back is true as well.</summary>
    public void NameNewest()
    {
        if (_named == _segment.Number)
            return;
        var name = NameOf(_named = _segment.Number, NewestEnding);
        _disk.CreateFile(name).Dispose();
        _disk.FlushNames();
        DeleteMarks(_disk, but: name);
    }

    private static void DeleteMarks(IDisk disk, string? but = null)
    {
        foreach (var name in disk.List().Where(name => name != but && NumberOf(name, NewestEnding) is not null))
            disk.Delete(name);
    }
}
