namespace Recipes;

internal static class Check
{
    /// <summary>Prints a claim, or fails the program if the claim is false.</summary>
    public static void That(bool isTrue, string claim) =>
        Console.WriteLine(isTrue ? $"  OK: {claim}" : throw new InvalidOperationException($"This is not true: {claim}"));
}
