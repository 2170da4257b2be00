using System.Reflection;
using Microsoft.CodeAnalysis;

namespace Mosaik.Analyzers;

/// <summary>The rules of docs/guides/analyzer.md. A released id never changes its meaning.</summary>
internal static class Rules
{
    private static readonly string Page = LocateManual() + "docs/guides/analyzer.md";

    public static DiagnosticDescriptor NondeterministicApply { get; } = Create(
        "MOSAIK001", "Apply must be deterministic", "{0} can differ between the members of the group, so their states can diverge. {1}.");

    public static DiagnosticDescriptor EffectInApply { get; } = Create(
        "MOSAIK002", "Apply must not have side effects, block or throw", "{0} {1}");

    public static DiagnosticDescriptor LeakedState { get; } = Create(
        "MOSAIK003", "A state machine must not share its state in a reply, or keep it in Load", "{0} {1}");

    public static DiagnosticDescriptor RepeatedEffect { get; } = Create(
        "MOSAIK004", "A function that can run again must not have side effects", "{0} {1}, but this function can run several times, also without a commit. {2}.");

    public static DiagnosticDescriptor BypassedTransaction { get; } = Create(
        "MOSAIK005", "A transaction must read through its argument", "{0} is not part of the transaction, so the commit does not detect a concurrent change. Use '{1}' instead, and keep related data in one database.");

    public static DiagnosticDescriptor DeferredWork { get; } = Create(
        "MOSAIK006", "A transaction must finish its work before it returns", "{0} {1}");

    public static DiagnosticDescriptor UnawaitedWrite { get; } = Create(
        "MOSAIK007", "A write must be awaited", "{0} is not awaited, so the code continues before the write has completed and never sees a failure. Await the call.");

    public static DiagnosticDescriptor IgnoredComparison { get; } = Create(
        "MOSAIK008", "The result of a compare-and-swap must be checked", "{0} writes nothing if the comparison fails, and this code cannot notice that. {1}.");

    public static DiagnosticDescriptor DroppedLock { get; } = Create(
        "MOSAIK009", "A lock handle must be checked and disposed", "{0} {1}");

    public static DiagnosticDescriptor UnsafeRetry { get; } = Create(
        "MOSAIK010", "A retry must check IsSafeToRepeat", "This retry can apply {0} twice, because a failed call may have taken effect. Retry only if IsTransient and IsSafeToRepeat are true.");

    public static DiagnosticDescriptor UnpreservedType { get; } = Create(
        "MOSAIK011", "A stored type must be read as it was written", "{0} {1}");

    public static DiagnosticDescriptor DateTimeKey { get; } = Create(
        "MOSAIK012", "A key must not contain a DateTime", "{0} is a slow key, because equal DateTime values of different kinds have different bytes, which each write must look for. Use DateOnly or DateTimeOffset.");

    public static DiagnosticDescriptor LostUpdate { get; } = Create(
        "MOSAIK013", "A value must be read and written back in one transaction", "{0} writes back a value that was read outside a transaction or lock, so it overwrites any concurrent change (a lost update). {1}.");

    public static DiagnosticDescriptor UnsavedChange { get; } = Create(
        "MOSAIK014", "A modified row must be saved", "This code modifies a copy of a row and never saves it, because Mosaik does not track changes. Modify the row with t.Update in TransactAsync, or pass the value to t.Set.");

    public static DiagnosticDescriptor RetriedInsert { get; } = Create(
        "MOSAIK015", "A retry of an insert with a new id must check IsSafeToRepeat", "This retry of {0} can insert its row twice, because a failed call may have taken effect, and each call gets a new id. Retry only if IsTransient and IsSafeToRepeat are true.");

    public static DiagnosticDescriptor ChangedCapture { get; } = Create(
        "MOSAIK016", "A variable that a transaction captures must not change before the transaction is awaited", "'{0}' changes before the transaction is awaited, but this function can run later or again, and then reads the new value. Copy the variable to a local that does not change, or await the transaction first.", DiagnosticSeverity.Error);

    private static DiagnosticDescriptor Create(string id, string title, string message, DiagnosticSeverity severity = DiagnosticSeverity.Warning) => new(
        id, title, message, "Mosaik", severity, isEnabledByDefault: true, helpLinkUri: $"{Page}#{id.ToLowerInvariant()}");

    // A release records the address of the repository that it was built from. Other builds link to the page's path in the checkout.
    private static string LocateManual()
    {
        foreach (var metadata in typeof(Rules).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>())
        {
            if (metadata is { Key: "RepositoryUrl", Value: { } address } && address.StartsWith("https://", StringComparison.Ordinal))
                return (address.EndsWith(".git", StringComparison.Ordinal) ? address.Remove(address.Length - ".git".Length) : address) + "/blob/HEAD/";
        }
        return "";
    }
}
