namespace Mosaik.Groups;

/// <summary>Specifies why a data directory or a group's directory cannot be used.</summary>
public enum StorageProblem
{
    /// <summary>A read, write or flush (fsync) failed.</summary>
    Failed,

    /// <summary>The disk is full.</summary>
    Full,

    /// <summary>Persisted data is missing or corrupted, and no other voter can supply it.</summary>
    Damaged,

    /// <summary>
    /// The directory is a stale copy, such as an old volume snapshot: other members have seen this member with newer
    /// data.
    /// </summary>
    OldCopy,

    /// <summary>A newer version of Mosaik wrote the directory in a format that this version cannot read.</summary>
    NewerFormat,
}
