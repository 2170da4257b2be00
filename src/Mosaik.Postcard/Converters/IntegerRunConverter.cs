namespace Mosaik.Postcard.Converters;

/// <summary>Converts 16-, 32- and 64-bit integers, using <see cref="VarintRuns"/> to vectorize runs of short varints.</summary>
internal sealed class IntegerRunConverter<T, TCodec> : ValueConverter<T, TCodec>
    where T : unmanaged
    where TCodec : struct, IValueCodec<T>
{
    // The number of integers per batch. Batching limits how much output space is reserved in advance.
    private const int WriteBatchSize = 256;

    public override void WriteMany(ref PostcardWriter writer, scoped ReadOnlySpan<T> values)
    {
        while (VarintRuns.IsSupported && values.Length >= VarintRuns.BlockSize)
        {
            var batch = values[..Math.Min(values.Length, WriteBatchSize)];
            writer.Reserve(batch.Length * VarintRuns.MaxVarintBytes);
            var count = VarintRuns.Write(batch, writer.FreeSpan, out var length);
            writer.Advance(length);
            values = values[count..];
            // The vectorized write stopped at a block with a large value. Write that block one integer at a time.
            if (batch.Length - count >= VarintRuns.BlockSize)
            {
                base.WriteMany(ref writer, values[..VarintRuns.BlockSize]);
                values = values[VarintRuns.BlockSize..];
            }
        }

        base.WriteMany(ref writer, values);
    }

    public override bool TryReadMany(ref PostcardReader reader, scoped Span<T> values)
    {
        while (!values.IsEmpty)
        {
            if (VarintRuns.IsSupported && values.Length >= VarintRuns.BlockSize)
            {
                var count = VarintRuns.Read(reader.Unread, values, reader.IsCanonical, out var bytesConsumed);
                reader.Advance(bytesConsumed);
                values = values[count..];
            }

            var scalarBatch = values[..Math.Min(values.Length, VarintRuns.BlockSize)];
            if (!base.TryReadMany(ref reader, scalarBatch))
                return false;
            values = values[scalarBatch.Length..];
        }

        return true;
    }
}
