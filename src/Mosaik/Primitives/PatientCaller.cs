namespace Mosaik.Primitives;

/// <summary>
/// Marks code whose writes wait under overload instead of being refused (docs/protocol/groups.md#load-shedding). The token of such code means a
/// shutdown and not a deadline, and a refusal would cost it an attempt or its progress.
/// </summary>
internal static class PatientCaller
{
    private static readonly AsyncLocal<object?> Marker = new();

    public static bool IsCurrent => Marker.Value is not null;

    /// <summary>Marks the rest of the calling async method, and everything that it calls.</summary>
    public static void Mark() => Marker.Value = Marker;
}
