namespace Mosaik.Groups;

/// <summary>Specifies what happened to the commands of a failed call, and therefore whether a retry is safe.</summary>
public enum OfflineOutcome
{
    /// <summary>The commands never left this node. It is safe to retry.</summary>
    NotSubmitted,

    /// <summary>The commands may have been executed, or may still be. A retry can execute them twice.</summary>
    Unknown,

    /// <summary>
    /// Other entries were committed at the commands' log positions, so the commands will never be executed. It is safe
    /// to retry.
    /// </summary>
    Lost,
}
