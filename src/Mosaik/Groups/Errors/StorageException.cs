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
        StorageProblem.Full => $"The disk of '{path}' is full ({detail}). Nothing that was acknowledged is lost: make room, and start again.",
        StorageProblem.Damaged => $"'{path}' is damaged ({detail}), and was left as it is. Put a backup in its place, or delete it to begin empty.",
        StorageProblem.OldCopy => $"'{path}' is an old copy, which has forgotten what it promised ({detail}). Delete it: the member then gets "
            + "everything from the others.",
        StorageProblem.NewerFormat => $"'{path}' was left as it is. {detail}. Start that version.",
        _ => $"'{path}' cannot be used: {detail}. Look after the disk, and start again.",
    };
}
