namespace Mosaik.Streams.Driver.Sharing;

/// <summary>What ends a stopping producer's wait for a shared subscription, apart from a lack of progress.</summary>
internal enum FinishingWait
{
    /// <summary>The last member's exit, or a further write.</summary>
    UntilWrite,

    /// <summary>The last member's exit.</summary>
    WhileServed,

    /// <summary>Nothing else, because a member may be restarting.</summary>
    EvenIfVacant,
}
