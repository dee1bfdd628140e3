//! Damages one row of a real database.

use anyhow::Result;
use rusqlite::Connection;
use symbolon_core::replica::{Row, Table};

use super::contents::{Condition, table_rows};
use super::directory::DATABASE;
use super::{OpenDamage, SqliteDisk};
use crate::plan::KeyedRng;

/// The tables whose damage a running node finds only through the checksums. It rewrites the others from memory.
const TABLES_OF_RUNNING_NODE: [Table; 5] =
    [Table::Cells, Table::Marks, Table::Records, Table::Expiring, Table::Secrets];

impl SqliteDisk {
    /// Damages a random row of a stopped node, and returns the row as it was.
    pub(in crate::modes::turmoil_mode) fn tear_row(&mut self, rng: KeyedRng) -> Result<Option<Row>> {
        self.open = None;
        if self.contents.meta().is_none() {
            return Ok(None);
        }
        self.damage_row(&Table::ALL, rng)
    }

    /// Damages a random row of the open database, if it has checksums and is intact, and returns the row as it was.
    pub(in crate::modes::turmoil_mode) fn damage_open_database(&mut self, rng: KeyedRng) -> Result<Option<Row>> {
        let Some(open) = self.open.as_mut().filter(|_| self.contents.condition == Condition::Written) else {
            return Ok(None);
        };
        open.damage = OpenDamage::Injected;
        self.damage_row(&TABLES_OF_RUNNING_NODE, rng)
    }

    fn damage_row(&mut self, tables: &[Table], rng: KeyedRng) -> Result<Option<Row>> {
        let rows = |table: Table| table_rows(&self.contents.tables, table);
        let tables = Vec::from_iter(tables.iter().copied().filter(|table| rows(*table).next().is_some()));
        let Some(&table) = tables.get(rng.at(0).below(tables.len() as u64) as usize) else { return Ok(None) };
        let index = rng.at(1).below(rows(table).count() as u64);
        let Some((key, value)) = rows(table).nth(index as usize) else { return Ok(None) };

        let row = Row { table, key: key.clone(), value: Some(value.clone()) };
        self.corrupt(table.name(), &row.key, rng)?;
        self.contents.condition = Condition::Damaged;
        Ok(Some(row))
    }

    fn corrupt(&self, table: &str, key: &[u8], rng: KeyedRng) -> Result<()> {
        let connection = Connection::open(self.directory.path(DATABASE))?;
        let update = |change: &str| format!("UPDATE {table} SET {change} WHERE key = ?1");
        let flip_bit = |column: &str| {
            let select = format!("SELECT {column} FROM {table} WHERE key = ?1");
            let mut bytes: Vec<u8> = connection.query_row(&select, [key], |row| row.get(0))?;
            let bit = rng.at(3).below(8 * bytes.len() as u64) as usize;
            bytes[bit / 8] ^= 1 << (bit % 8);
            connection.execute(&format!("UPDATE OR REPLACE {table} SET {column} = ?2 WHERE key = ?1"), (key, bytes))
        };
        let redefine = |from: &str, to: &str| {
            let change = format!("UPDATE sqlite_schema SET sql = replace(sql, '{from}', '{to}')");
            connection
                .execute_batch(&format!("PRAGMA writable_schema = ON; {change}; PRAGMA writable_schema = RESET"))
        };

        // Without checksums, only a value of the wrong type is certain to be detected.
        match (self.contents.condition == Condition::Written).then(|| rng.at(2).below(6)) {
            Some(0) => flip_bit("key")?,
            Some(1) => flip_bit("value")?,
            Some(2) => connection.execute(&update("value = substr(value, 1, length(value) / 2)"), [key])?,
            Some(3) => connection.execute(&format!("DELETE FROM {table} WHERE key = ?1"), [key])?,
            _ => {
                redefine("ROWID, STRICT", "ROWID")?;
                connection.execute(&update("value = CAST(value AS TEXT)"), [key])?;
                return Ok(redefine("ROWID", "ROWID, STRICT")?);
            }
        };
        Ok(())
    }
}
