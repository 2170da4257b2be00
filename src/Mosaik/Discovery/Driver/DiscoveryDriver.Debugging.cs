using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <content>Lengthens the default timeout of function calls under a debugger, so that a breakpoint in a handler does not fail the call.</content>
internal sealed partial class DiscoveryDriver
{
    private static readonly TimeSpan DebugCallTimeout = TimeSpan.FromMinutes(30);

    /// <summary>Returns the default timeout of a call. A call without a known handler keeps the usual timeout, so that it reports the mistake soon.</summary>
    public TimeSpan GetCallTimeout(UniqueId function, TimeSpan usual) =>
        Node.IsDebugged && (Local.Entry.HasFunction(function) || State.HandlersByFunction.ContainsKey(function)) ? DebugCallTimeout : usual;
}
