using System.Buffers.Text;
using Mosaik.FileSystem;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The text file <c>group</c>, which describes a group's directory for people and tools. It is written after the first batch.</summary>
/// <param name="Label">A description of the collection or the state machine.</param>
/// <param name="Safety">The safety mode, as it is written in settings.</param>
/// <param name="Family">A value that all groups with the same key share.</param>
/// <param name="Condition">The condition of the journal.</param>
internal sealed record GroupFile(string Label, string Safety, string Family, FolderCondition Condition = FolderCondition.Intact)
{
    public const string FileName = "group";

    private static readonly string[] Conditions = ["whole", "damaged", "renewed", "old-copy"];

    /// <summary>The name that the application gave to the collection or group; null if it is not known.</summary>
    public string? Name { get; init; }

    /// <summary>In a backup, and after its restore: the ids of the cluster in which it was taken.</summary>
    public string? Cluster { get; init; }

    /// <summary>A value that all groups competing for one name share; null in a directory that only earlier releases have opened.</summary>
    public string? Definition { get; init; }

    /// <summary>For a hosted group: a value derived from its name and signature, by which the directory is found after the key has changed.</summary>
    public string? Identity { get; init; }

    /// <summary>The id of the group without a quorum that this one has replaced.</summary>
    public string? ConvertedFrom { get; init; }

    /// <summary>The layout of the types in the entries, in Base64; null if it is not known.</summary>
    public string? Layout { get; init; }

    /// <summary>The identity of the journal's history; null if it has none.</summary>
    public GroupHistory? History { get; init; }

    /// <summary>Returns a label without the collection id that it may contain.</summary>
    public static string DescriptionOf(string label) =>
        string.Join(' ', label.Split(' ').Where(static word => word.Length != 2 * UniqueId.Length || !word.All(char.IsAsciiHexDigit)));

    /// <summary>Reads the file, or returns null if it does not exist.</summary>
    public static GroupFile? Read(IDisk disk)
    {
        if (TextFile.Read(disk, FileName, "label", "safety", "family", "condition") is not { } values)
            return null;
        var condition = Array.IndexOf(Conditions, values["condition"]);
        return condition >= 0
            ? new GroupFile(values["label"], values["safety"], values["family"], (FolderCondition)condition)
            {
                Name = values.GetValueOrDefault("name"),
                Cluster = values.GetValueOrDefault("cluster"),
                Definition = values.GetValueOrDefault("definition"),
                Identity = values.GetValueOrDefault("identity"),
                ConvertedFrom = values.GetValueOrDefault("converted-from"),
                Layout = values.GetValueOrDefault("layout"),
                History = values.TryGetValue("history", out var history) ? ParseHistory(history) : null,
            }
            : throw TextFile.Broken(FileName, "condition");
    }

    public void Write(IDisk disk)
    {
        (string Name, string? Value)[] lines =
        [
            ("label", Label), ("safety", Safety), ("family", Family), ("condition", Conditions[(int)Condition]), ("cluster", Cluster),
            ("name", Name), ("definition", Definition), ("identity", Identity), ("converted-from", ConvertedFrom), ("layout", Layout),
            ("history", History is null ? null : Convert.ToBase64String(History.Encode())),
        ];
        TextFile.Write(disk, FileName, lines.Where(static line => line.Value is not null).Select(static line => (line.Name, line.Value ?? "")));
    }

    private static GroupHistory ParseHistory(string text) =>
        (Base64.IsValid(text) ? GroupHistory.Decode(Convert.FromBase64String(text)) : null) ?? throw TextFile.Broken(FileName, "history");
}

/// <summary>The condition of the journal in a group's directory.</summary>
internal enum FolderCondition
{
    /// <summary>The journal is intact.</summary>
    Intact,

    /// <summary>The journal is corrupted, and its files are being quarantined.</summary>
    Damaged,

    /// <summary>The journal has replaced a corrupted one, or one of another history.</summary>
    Replaced,

    /// <summary>The directory is a stale restore: it lacks data that other members know it had persisted.</summary>
    StaleCopy,
}
