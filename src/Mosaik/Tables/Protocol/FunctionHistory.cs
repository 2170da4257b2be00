namespace Mosaik.Tables.Protocol;

/// <summary>What a node has observed in the calls of one transaction function. No flag is ever reset, so any thread may set a flag.</summary>
internal sealed class FunctionHistory
{
    public bool HasTakenTurns { get; set; }

    public bool HasFinishedAfterConflict { get; set; }

    /// <summary>Whether a range was used after the function had returned, for example through a captured variable.</summary>
    public bool LeaksRanges { get; set; }
}
