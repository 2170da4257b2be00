namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>Stops a group on this node, because the client session through which the process uses the group has failed.</summary>
internal sealed class SessionFailedException(Exception cause)
    : InvalidOperationException($"The client session has failed with {cause.GetType().Name}, so the group is unusable. Restart the process.", cause);
