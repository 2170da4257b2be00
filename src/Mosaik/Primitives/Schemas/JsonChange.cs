using System.Text.Json;

namespace Mosaik.Primitives;

/// <summary>A difference between two releases that would change the meaning of a JSON value, or make the value unreadable.</summary>
/// <param name="Kind">The kind of difference.</param>
/// <param name="Cause">A sentence without its period, which names the property.</param>
/// <param name="Fix">A sentence without its period.</param>
internal sealed record JsonChange(JsonChangeKind Kind, string Cause, string Fix)
{
    /// <summary>A place at which an affected value has something, or null.</summary>
    public JsonPlace? Present { get; init; }

    /// <summary>A property that an affected value lacks, or null.</summary>
    public JsonPlace? Absent { get; init; }

    /// <summary>Whether the schemas give no reason to expect an affected value, so that the change matters only if such a value is found.</summary>
    public bool NeedsValue { get; init; }

    /// <summary>Whether the running release is affected or writes affected values, so that an empty table does not make the change safe.</summary>
    public bool IsOngoing { get; init; }

    public StringComparer Names { get; init; } = StringComparer.Ordinal;

    public string Reason => $"{Cause}. {Fix}";

    /// <summary>Whether a stored value has the shape that the change affects. An unreadable value must also fail to decode.</summary>
    public bool Affects(JsonElement value) =>
        (Present ?? Absent) is not null && Present?.IsPresentIn(value, Names) != false && Absent?.IsAbsentFrom(value, Names) != false;
}

/// <summary>The kinds of <see cref="JsonChange"/>, in the order in which they are reported.</summary>
internal enum JsonChangeKind
{
    RenumberedEnum,

    /// <summary>One object has both lost and gained a property.</summary>
    Renamed,

    /// <summary>A lost property appears in another object, or an object and a collection have replaced each other.</summary>
    Moved,

    /// <summary>Reading a value throws.</summary>
    Unreadable,

    VaryingDefault,
    ChangedDefault,

    /// <summary>A non-nullable property would be null.</summary>
    ForbiddenNull,

    /// <summary>The writer's release cannot read the reader's values.</summary>
    RemovedRequired,

    /// <summary>A unique index gives all new rows the same key.</summary>
    OrphanedIndex,
}
