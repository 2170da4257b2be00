using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A data directory cannot be used, or the folder of one group in it. In that case the group ends on this node, with this as the inner
/// exception of <see cref="GroupTerminatedException"/>; other groups go on.
/// </summary>
public sealed class StorageException : MosaikException
{
    internal StorageException(string path, StorageProblem problem, Exception cause)
        : base(TextOf(path, problem, cause.Message.TrimEnd('.')), cause) => (Path, Problem) = (path, problem);

    /// <summary>The folder.</summary>
    public string Path { get; }

    /// <summary>What is wrong with it.</summary>
    public StorageProblem Problem { get; }

    private static string TextOf(string path, StorageProblem problem, string detail) => problem switch
    {
        StorageProblem.Full => $"The disk of '{path}' is full ({detail}). No acknowledged write is lost. Free up space "
            + "and restart.",
        StorageProblem.Damaged => $"'{path}' is corrupted ({detail}) and was left unchanged. Restore a backup, or "
            + "delete the directory to start empty.",
        StorageProblem.OldCopy => $"'{path}' is a stale copy that lacks votes or entries that this member has "
            + $"acknowledged ({detail}). Delete the directory and restart; the member then fetches the state from the "
            + "other members.",
        StorageProblem.NewerFormat => $"'{path}' cannot be opened and was left unchanged. {detail}. Run the "
            + "newer version.",
        _ => $"'{path}' cannot be used: {detail}. Check the disk and restart.",
    };
}
