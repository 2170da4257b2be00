namespace Mosaik.Streams.Protocol;

/// <summary>The result of the latest connection attempt of a consumer's subscription.</summary>
internal enum SubscriptionStatus
{
    /// <summary>The first attempt is in progress.</summary>
    Connecting,

    /// <summary>The producer has accepted the subscription.</summary>
    Connected,

    /// <summary>An attempt has failed or the connection has closed, and the subscription retries.</summary>
    Failed,
}
