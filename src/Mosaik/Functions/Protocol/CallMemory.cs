using Mosaik.Quotas.Protocol;

namespace Mosaik.Functions.Protocol;

/// <summary>How calls count against the memory budget of a node (docs/protocol/functions.md#memory).</summary>
internal static class CallMemory
{
    /// <summary>Smaller requests are not counted. The limits on the number of calls bound them, and large calls cannot delay them.</summary>
    private const int MaxUncountedBytes = 1024;

    private const long MinPendingLimit = 16 * 1024 * 1024;

    /// <summary>Returns the cost of a call on its caller's node, which keeps the request until the call has finished.</summary>
    public static long GetPendingBytes(int requestBytes) => requestBytes > MaxUncountedBytes ? requestBytes : 0;

    /// <summary>Returns the cost of a call on its handler's node: the request, and its decoded value, in which text has twice the size.</summary>
    public static long GetRunningBytes(int requestBytes) => 3 * GetPendingBytes(requestBytes);

    /// <summary>Running and pending calls have separate shares, because a node's calls to itself would otherwise block their own handler.</summary>
    public static long GetRunningLimit(long sharedBytes) => sharedBytes / 8 * 3;

    public static long GetPendingLimit(long sharedBytes) => Math.Max(sharedBytes / 8 * 5, MinPendingLimit);

    /// <summary>
    /// Returns how many calls of one cost a handler may start. A handler without counted calls may exceed the limit with one call, so that
    /// other functions cannot starve it, and so that running calls can finish their nested calls.
    /// </summary>
    public static long CountFitting(long bytes, Usage node, bool isIdle) =>
        Math.Max(node.FreeBytes / bytes, isIdle && -node.FreeBytes <= Math.Max(node.Limit / 2, 2 * bytes) ? 1 : 0);
}
