namespace Mosaik.Groups;

/// <summary>What is wrong with a folder.</summary>
public enum StorageProblem
{
    /// <summary>It could not be read, written or flushed.</summary>
    Failed,

    /// <summary>Its disk has no room.</summary>
    Full,

    /// <summary>Something is missing in it that was once on the disk, and no other voter can have it.</summary>
    Damaged,

    /// <summary>It was put back from a copy: other members know that it has had more.</summary>
    OldCopy,

    /// <summary>A later version has written it.</summary>
    NewerFormat,
}
