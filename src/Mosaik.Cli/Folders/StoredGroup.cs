using System.Globalization;
using Mosaik.Groups;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli.Folders;

/// <summary>What a member would remember if it were started on these files.</summary>
/// <param name="Id">The group.</param>
/// <param name="About">What it is.</param>
/// <param name="Safety">The same, of its profile.</param>
/// <param name="Log">The entries behind the state.</param>
/// <param name="Restored">Term, committed index and state.</param>
internal sealed record StoredGroup(GroupId Id, GroupFile About, Safety Safety, ILogStore Log, RestoredLog Restored)
{
    /// <summary>The file that says what a folder is.</summary>
    public const string AboutName = "group";

    /// <summary>The prefix that <see cref="ProblemOf"/> gives to a corruption.</summary>
    public const string Corrupted = "corrupted: ";

    /// <summary>Whether a leader needs a majority of a roster.</summary>
    public bool HasRoster => Safety.RosterSize > 0;

    /// <summary>The last entry that is known to be committed.</summary>
    public ulong Committed => Math.Min(Restored.HardState.Committed.Value, Log.Last.Index.Value);

    /// <summary>Reads and checks all that a start reads.</summary>
    /// <exception cref="IOException">It is damaged, or of a later version.</exception>
    public static StoredGroup Read(FrozenFolder folder, GroupId id)
    {
        var about = GroupFile.Read(folder) ?? throw new JournalDamagedException($"the file '{AboutName}' is missing");
        if (about.Condition == FolderCondition.Damaged)
            throw new JournalDamagedException("the node detected this at an earlier start");
        JournalFiles.CheckNewest(folder);
        var (log, random) = (new InMemoryLogStore(), RandomSource.Cryptographic);
        using var files = JournalFiles.Open(folder, id, Incarnation.Random(random), random, log, out var restored);
        return files.SegmentNumber > 0
            ? new StoredGroup(id, about, SafetyOf(about), log, restored)
            : throw new JournalDamagedException("all log segments are missing");
    }

    /// <summary>What is wrong with a folder, as a clause.</summary>
    public static string ProblemOf(Exception error) =>
        error is JournalDamagedException ? Corrupted + error.Message : error.Message.TrimEnd('.');

    /// <summary>The files that a start reads, segments without the room behind their last batch.</summary>
    public IEnumerable<(string Name, FrozenFile File)> NeededOf(FrozenFolder folder)
    {
        yield return (AboutName, folder[AboutName]);
        var firstBatch = Restored.State?.Header.FirstBatch ?? 1;
        if (Restored.State is not null && string.Create(CultureInfo.InvariantCulture, $"{firstBatch:x16}{FrozenFolder.SnapshotExtension}") is var state)
            yield return (state, folder[state]);
        foreach (var name in folder.List(FrozenFolder.SegmentExtension))
        {
            if (SegmentScan.Of(folder[name].ReadAll()) is { } scan && scan.Header.FirstBatch >= firstBatch)
                yield return (name, new FrozenFile(folder[name], 0, scan.End));
        }
    }

    private static Safety SafetyOf(GroupFile about)
    {
        try
        {
            return SafetyText.Parse(about.Safety);
        }
        catch (FormatException)
        {
            throw TextFile.Broken(AboutName, "safety");
        }
    }
}
