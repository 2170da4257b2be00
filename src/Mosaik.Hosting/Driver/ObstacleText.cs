using Mosaik.Groups;

namespace Mosaik.Hosting.Driver;

/// <summary>Why a group or collection cannot write, to follow its name. Health checks are shown to clients: no path is named.</summary>
internal static class ObstacleText
{
    /// <summary>Of one that is online, and would lose its majority if a rolling restart went on now.</summary>
    public const string Unsettled = "has yet to make this node a voter in place of one that is gone";

    /// <summary>Of one that has ended.</summary>
    /// <param name="completion">Has the cause.</param>
    public static string OfEnded(Task completion) => "has ended on this node" + (completion.Exception?.InnerException?.InnerException as StorageException)?.Problem switch
    {
        null => "",
        StorageProblem.Full => ": its disk is full",
        StorageProblem.Damaged => ": its folder is damaged",
        StorageProblem.OldCopy => ": its folder is an old copy",
        StorageProblem.NewerFormat => ": a later version has written its folder",
        _ => ": its disk has failed",
    };

    /// <summary>Of one that waits for voters; null where it does not.</summary>
    public static string? OfMissing(string? missingVoters) => missingVoters is null ? null : $"has no leader: {missingVoters}";
}
