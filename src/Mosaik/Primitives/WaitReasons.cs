namespace Mosaik.Primitives;

/// <summary>Attaches the reason for a wait to its cancellation. The exception keeps its exact type, because applications catch that type.</summary>
internal static class WaitReasons
{
    private const string DataKey = "Mosaik.WaitReason";

    /// <summary>Creates the exception for a canceled wait. The reason consists of sentences, and is null if the wait was about to complete.</summary>
    public static OperationCanceledException CreateCanceled(string? reason, CancellationToken token) =>
        reason is null ? new(token) : new($"The wait was canceled. {reason}", token) { Data = { [DataKey] = reason } };

    /// <summary>Returns the reason of an exception from <see cref="CreateCanceled"/>, or null for any other exception.</summary>
    public static string? Find(OperationCanceledException error) => error.Data[DataKey] as string;

    /// <summary>Joins sentences, and skips those that are null.</summary>
    public static string Join(params IEnumerable<string?> sentences) => string.Join(' ', sentences.OfType<string>());
}
