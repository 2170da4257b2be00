using System.ComponentModel.DataAnnotations.Schema;
using Microsoft.EntityFrameworkCore;

namespace Mosaik.EndToEnd.Outbox;

internal sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.AddMosaikOutbox();
}

internal sealed record Order([property: DatabaseGenerated(DatabaseGeneratedOption.None)] int Id);
