namespace RealWorld;

internal static class Slug
{
    /// <summary>Turns "How to train your dragon?" into "how-to-train-your-dragon".</summary>
    public static string Of(string title)
    {
        var words = string.Concat(title.Select(static c => char.IsLetterOrDigit(c) ? char.ToLowerInvariant(c) : ' '));
        return string.Join('-', words.Split(' ', StringSplitOptions.RemoveEmptyEntries));
    }
}
