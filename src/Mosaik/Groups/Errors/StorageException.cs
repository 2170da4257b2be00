using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when the data directory or a group's subdirectory cannot be used. If only a subdirectory is affected, only that group stops on
/// this node, and this exception is the inner exception of the <see cref="GroupTerminatedException"/>.
/// </summary>
public sealed class StorageException : MosaikException
{
    internal StorageException(string path, StorageProblem problem, Exception cause, string? fix = null)
        : base(FormatMessage(path, problem, cause.Message.TrimEnd('.'), fix), cause) => (Path, Problem) = (path, problem);

    /// <summary>Gets the path of the affected directory.</summary>
    public string Path { get; }

    /// <summary>Gets the kind of problem.</summary>
    public StorageProblem Problem { get; }

    private static string FormatMessage(string path, StorageProblem problem, string detail, string? fix) => problem switch
    {
        StorageProblem.Full => $"The disk of '{path}' is full ({detail}). No acknowledged write is lost. Free up space "
            + "and restart.",
        StorageProblem.Damaged => $"'{path}' is corrupted ({detail}) and was left unchanged. "
            + (fix ?? "Restore a backup, or delete the directory to start empty."),
        StorageProblem.OldCopy => $"'{path}' is a stale copy that lacks votes or entries that this member has "
            + $"acknowledged ({detail}). Delete the directory and restart; the member then fetches the state from the "
            + "other members.",
        StorageProblem.NewerFormat => $"'{path}' cannot be opened and was left unchanged. {detail}. Run the "
            + "newer version.",
        _ => $"'{path}' cannot be used: {detail}. {fix ?? "Check the disk and restart."}",
    };
}
