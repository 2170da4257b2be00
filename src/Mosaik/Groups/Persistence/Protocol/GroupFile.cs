using Mosaik.Primitives;
using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The file <c>group</c>: what a folder is, for people and tools. It is there once the journal is.</summary>
/// <param name="Label">The collection or the machine.</param>
/// <param name="Safety">As it is written in settings.</param>
/// <param name="Family">The same for all groups of one key.</param>
/// <param name="Condition">What has become of the journal.</param>
internal sealed record GroupFile(string Label, string Safety, string Family, FolderCondition Condition = FolderCondition.Whole)
{
    /// <summary>The name of the file.</summary>
    public const string FileName = "group";

    private static readonly string[] Conditions = ["whole", "damaged", "renewed", "old-copy"];

    /// <summary>The name that the application gave to the collection or group; null if it is not known.</summary>
    public string? Name { get; init; }

    /// <summary>The same for all groups that compete for one name; null in a directory that only earlier releases have opened.</summary>
    public string? Definition { get; init; }

    /// <summary>For a hosted group: derived from its name and signature, so that it is found when its key has changed.</summary>
    public string? Identity { get; init; }

    /// <summary>The id of the group without a quorum that this one has replaced.</summary>
    public string? ConvertedFrom { get; init; }

    /// <summary>The layout of the types in the entries, in Base64; null if it is not known.</summary>
    public string? Layout { get; init; }

    /// <summary>A label without the id that a collection has in it.</summary>
    public static string DescriptionOf(string label) =>
        string.Join(' ', label.Split(' ').Where(static word => word.Length != 2 * UniqueId.Length || !word.All(char.IsAsciiHexDigit)));

    /// <summary>Null when there is none.</summary>
    public static GroupFile? Read(IDisk disk)
    {
        if (TextFile.Read(disk, FileName, "label", "safety", "family", "condition") is not { } values)
            return null;
        var condition = Array.IndexOf(Conditions, values["condition"]);
        return condition >= 0
            ? new GroupFile(values["label"], values["safety"], values["family"], (FolderCondition)condition)
            {
                Name = values.GetValueOrDefault("name"),
                Definition = values.GetValueOrDefault("definition"),
                Identity = values.GetValueOrDefault("identity"),
                ConvertedFrom = values.GetValueOrDefault("converted-from"),
                Layout = values.GetValueOrDefault("layout"),
            }
            : throw TextFile.Broken(FileName, "condition");
    }

    public void Write(IDisk disk)
    {
        (string Name, string? Value)[] lines =
        [
            ("label", Label), ("safety", Safety), ("family", Family), ("condition", Conditions[(int)Condition]),
            ("name", Name), ("definition", Definition), ("identity", Identity), ("converted-from", ConvertedFrom), ("layout", Layout),
        ];
        TextFile.Write(disk, FileName, lines.Where(static line => line.Value is not null).Select(static line => (line.Name, line.Value ?? "")));
    }
}

/// <summary>What has become of the journal in a folder.</summary>
internal enum FolderCondition
{
    /// <summary>Nothing.</summary>
    Whole,

    /// <summary>It is damaged, and being put aside.</summary>
    Damaged,

    /// <summary>It has taken the place of a damaged one.</summary>
    Renewed,

    /// <summary>It has less than other members know it to have had.</summary>
    OldCopy,
}
