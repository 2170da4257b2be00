namespace Mosaik.Streams;

/// <summary>Why a consumer's application does not get datums.</summary>
public enum DatumLossCause
{
    /// <summary>The consumer's type or codec does not accept the datum.</summary>
    Undecodable = 0,

    /// <summary>The datum is larger than <see cref="ConsumerOptions{T}.MaxDatumBytes"/>.</summary>
    TooLarge = 1,

    /// <summary>
    /// The producer has dropped the consumer because it read too slowly: what it sends until the next subscription, a
    /// moment later, is lost.
    /// </summary>
    TooSlow = 2,

    /// <summary>
    /// The connection has ended otherwise than by the producer's farewell: what it sends until the next one is lost. Told only with
    /// <see cref="ConsumerOptions{T}.ReportDisconnects"/>.
    /// </summary>
    Disconnected = 3,
}
