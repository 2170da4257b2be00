namespace Mosaik.Primitives;

/// <summary>What a copy may lack without being refused by the <see cref="RoundTripVerifier"/>.</summary>
[Flags]
internal enum AllowedLosses
{
    None = 0,
    Comparers = 1,
    PendingEvents = 2,

    /// <summary>A result is not stored, and its refusal would come after its handler has run.</summary>
    OfResults = Comparers | PendingEvents,
}
